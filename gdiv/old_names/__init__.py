"""Names and calls of earlier releases, which keep working with a warning.

`table` lists them, `hook` attaches them to today's modules, and `keys` serves old keys of results.
The other modules hold adapters, and are imported only when a program uses one.
"""
