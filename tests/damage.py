"""Ways in which a stored file is damaged."""

from contextlib import contextmanager

import pytest


def flip_bit(path):
    """Flip one bit in the middle."""
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)


def truncate(path):
    """Cut off the second half."""
    content = path.read_bytes()
    path.write_bytes(content[: len(content) // 2])


def delete(path):
    """Remove the file."""
    path.unlink()


DAMAGES = (flip_bit, truncate, delete)


@contextmanager
def damaged(path, damage):
    """Damage a file for the duration of a block."""
    content = path.read_bytes()
    damage(path)
    try:
        yield
    finally:
        path.write_bytes(content)


@contextmanager
def limited_files(size):
    """Let the writing of larger files fail, as on a full disk."""
    resource = pytest.importorskip("resource")
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
