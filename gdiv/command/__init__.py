"""The ``gdiv`` command."""

from gdiv.base.garbage import pausing_collection

with pausing_collection():
    from gdiv.command.entry import main as main

__all__ = ["main"]
