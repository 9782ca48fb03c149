"""The memory that this process may use: on a machine, in a container, or in a batch job."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath

#: List of the control groups of this process on Linux, and the root of their files.
OWN_GROUPS = Path("/proc/self/cgroup")
GROUPS = Path("/sys/fs/cgroup")
#: Files with the limit of a group, and keys of the memory that cannot be reclaimed from it; each in
#: version 2 and 1 of control groups.
LIMITS = ("memory.max", "memory.limit_in_bytes")
IN_USE = ("anon", "total_rss")
#: SLURM's unit of memory, bytes.
MEBIBYTE = 2**20


def memory_limit() -> float:
    """Find the least limit in bytes. Dask knows that of a container, but not that of a job."""
    from distributed.system import MEMORY_LIMIT

    return min(MEMORY_LIMIT, _slurm_limit(), *(limit for _, limit in _limited_groups()))


def free_memory() -> float:
    """Find the bytes that a container or a job has left; infinite outside them."""
    free = [float("inf")]
    for group, limit in _limited_groups():
        rows = (line.partition(" ") for line in _read(group / "memory.stat").splitlines())
        free.append(limit - sum(int(size) for key, _, size in rows if key in IN_USE))
    return min(free)


def _limited_groups() -> Iterator[tuple[Path, int]]:
    """The control groups above this process that have a limit, and its bytes."""
    for line in _read(OWN_GROUPS).splitlines():
        _, controllers, name = line.split(":", 2)
        if controllers and "memory" not in controllers.split(","):
            continue
        own = PurePosixPath(name.lstrip("/"))
        for level in (own, *own.parents):
            group = GROUPS / controllers / level
            texts = (_read(group / file).strip() for file in LIMITS)
            yield from ((group, int(text)) for text in texts if text.isdecimal())


def _slurm_limit() -> float:
    """Bytes of a job, for clusters that enforce them without control groups."""

    def read(name: str) -> int:
        text = os.environ.get(f"SLURM_{name}", "")
        return int(text) if text.isdecimal() else 0

    cores = read("CPUS_ON_NODE") or read("CPUS_PER_TASK") or 1
    mebibytes = read("MEM_PER_NODE") or read("MEM_PER_CPU") * cores
    return mebibytes * MEBIBYTE or float("inf")


def _read(path: Path) -> str:
    with suppress(OSError):
        return path.read_text(encoding="utf-8")
    return ""
