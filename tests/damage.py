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


def one_of_each_kind(files, folder):
    """One file for each subfolder and suffix, and for each kind of file of a store."""

    def kind(path):
        top, *below = path.relative_to(folder).parts
        in_store = any(part.endswith(".zarr") for part in path.parent.parts)
        is_chunk = in_store and path.name[0] in "c0123456789"
        return top, "chunk" if is_chunk else path.suffix or path.name, in_store, len(below) > 2

    return list({kind(path): path for path in sorted(files)}.values())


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
