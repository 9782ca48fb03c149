"""Numba's compiler with the options that all kernels share."""

import inspect
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
from numba import njit

from gdiv.base.files import hash_parts

#: float32 array that a kernel reads or writes.
type FloatArray = npt.NDArray[np.float32]
#: Literals in kernels are ``f32(0.5)``: a bare ``0.5`` would turn the arithmetic into float64.
f32 = np.float32
# Reassociation lets LLVM vectorise the loops over a row. The order of a kernel's loads then decides
# how its sums are rounded: swapping two statements can change a displacement by 1e-4 pixel. NaN
# handling stays exact, because the `nnan` flag is not among the options.
OPTIONS: dict[str, Any] = {
    "nogil": True,
    "no_cfunc_wrapper": True,  # no kernel is passed as a pointer
    "error_model": "numpy",
    "fastmath": {"reassoc", "contract", "nsz", "arcp"},
}
#: Without its runtime, Numba emits no counting of references, which LLVM would have to remove.
WITHOUT_ALLOCATION = OPTIONS | {"_nrt": False}


def compile_kernel[Kernel: Callable[..., Any]](function: Kernel) -> Kernel:
    """Compile a kernel at its first call and cache the machine code on disk.

    Numba raises without a writable cache folder next to the code or in the user's home, as in a
    read-only container. Each process then compiles the kernel.
    """
    return _cached(function, OPTIONS)


def in_place_kernel[Kernel: Callable[..., Any]](function: Kernel) -> Kernel:
    """Compile like `compile_kernel`, but sooner, a kernel that makes and returns no array."""
    return _cached(function, WITHOUT_ALLOCATION)


def exact_kernel[Kernel: Callable[..., Any]](function: Kernel) -> Kernel:
    """Compile like `in_place_kernel`, but round in the order of the code, as NumPy does."""
    return _cached(function, WITHOUT_ALLOCATION | {"fastmath": False})


def _cached[Kernel: Callable[..., Any]](function: Kernel, options: dict[str, Any]) -> Kernel:
    try:
        kernel = njit(cache=True, **options)(function)
    except RuntimeError:
        return njit(**options)(function)
    if kernel is not function:  # as it is under NUMBA_DISABLE_JIT
        # Numba checks only the kernel's own file, although it compiles imported code into it.
        index = kernel._cache._cache_file
        index._source_stamp = hash_sources(function) or index._source_stamp
    return kernel


def hash_sources(function: Callable[..., Any]) -> str:
    """Hash the folder of a function and this one, where all kernels lie; empty without a file."""
    file = Path(inspect.getfile(function)).absolute()
    if not file.is_file():
        return ""
    files = sorted({*file.parent.glob("*.py"), *Path(__file__).parent.glob("*.py")})
    return hash_parts(*(each.read_bytes() for each in files))


def inline_kernel[Kernel: Callable[..., Any]](function: Kernel) -> Kernel:
    """Inline a floating-point function into every kernel that calls it.

    Otherwise it is compiled alone and within its caller, and the two versions round differently.
    The cache decides which one runs, so the process that compiles would get another displacement
    than the next one. Functions that only copy or count need not be inlined.
    """
    return njit(inline="always", **OPTIONS)(function)
