"""Kernels that emit their own instructions, as one intrinsic of Numba.

Numba spends most of a compilation on inferring types, and on compiling each function that a kernel
calls. A `traced_kernel` needs neither. As in JAX, it runs once in Python with placeholders as its
arguments, and each operation on them emits an instruction. Numba optimises, caches and calls the
result.

- Python's own loops, lists and functions are unrolled, and cost no time in the kernel.
- ``for n in traced_range(...)`` and ``with when(...)`` are the loops and branches of the kernel.
- A value that changes within one of them must be a `Variable`.
- Indices are not checked, and a negative one does not count from the end.

A vector holds float32 values of a row, or a square of 4 x 4 pixels. It is one of LLVM's vectors,
which become the vector instructions of any processor. Its array must be contiguous, and positions
count through the flattened array.
"""

import math
import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from contextvars import ContextVar
from functools import cache, reduce
from operator import add
from typing import Any, Self

import numpy as np
from numba import types
from numba.core import cgutils
from numba.core.cgutils import ir as ir  # type: ignore[attr-defined]
from numba.extending import intrinsic

from gdiv.pixels.compilation import FloatArray, exact_kernel, hash_sources

INTEGER, SINGLE = ir.IntType(64), ir.FloatType()
#: Types of numbers; the result of an operation has the later type of its operands.
RANKS = (ir.IntType(1), INTEGER, SINGLE, ir.DoubleType())
#: Type of the number of a lane.
LANE = ir.IntType(32)
#: LLVM's builder of the kernel that is being traced.
BUILDER: ContextVar[Any] = ContextVar("builder")
type Number = Value | float
type Index = Value | int
type Operator = Callable[[Value, Number], Value]


def _arithmetic(whole: str | None, real: str | None) -> tuple[Operator, Operator]:
    """Make an operator and its reflection from the instructions for integers and for floats."""

    def apply(left: Number, right: Number) -> "Value":
        a, b = promote(left, right)
        name = whole if isinstance(a.type, ir.IntType) else real
        if name is None:
            raise TypeError(f"{whole or real} is not defined for {a.type}")
        # A product may fuse with a sum; otherwise the order of the rounding is that of the code.
        return Value(getattr(BUILDER.get(), name)(a, b, flags=["contract"] if name == real else []))

    return apply, lambda right, left: apply(left, right)


def _comparison(sign: str) -> Operator:
    def apply(left: Number, right: Number) -> "Value":
        builder, (a, b) = BUILDER.get(), promote(left, right)
        compare = builder.icmp_signed if isinstance(a.type, ir.IntType) else builder.fcmp_ordered
        return Value(compare(sign, a, b))

    return apply


class Value:
    """A number, a truth value or a vector that is known only when the kernel runs."""

    def __init__(self, code: Any) -> None:
        self._code = code

    @property
    def code(self) -> Any:
        """The value in LLVM."""
        return self._code

    __add__, __radd__ = _arithmetic("add", "fadd")
    __sub__, __rsub__ = _arithmetic("sub", "fsub")
    __mul__, __rmul__ = _arithmetic("mul", "fmul")
    __truediv__, __rtruediv__ = _arithmetic(None, "fdiv")
    __mod__, __rmod__ = _arithmetic("urem", None)  # of numbers that are not negative
    __and__, __rand__ = _arithmetic("and_", None)
    __lt__, __le__ = _comparison("<"), _comparison("<=")
    __gt__, __ge__ = _comparison(">"), _comparison(">=")
    __eq__ = _comparison("==")  # type: ignore[assignment]

    def __bool__(self) -> bool:
        raise TypeError("the value is not known while tracing; use when, where or &")


class Variable(Value):
    """A value that loops and branches may change."""

    def __init__(self, initial: Number) -> None:
        self._place = cgutils.alloca_once_value(BUILDER.get(), *promote(initial))

    @property
    def code(self) -> Any:
        """The present value in LLVM."""
        return BUILDER.get().load(self._place)

    def assign(self, value: Number) -> None:
        """Replace the value."""
        BUILDER.get().store(convert(value, self._place.allocated_type), self._place)

    def __iadd__(self, other: Number) -> Self:
        self.assign(self + other)
        return self


class Array:
    """An array among the arguments of a kernel; its integers and booleans are read as int64."""

    def __init__(self, context: Any, kind: Any, code: Any) -> None:
        builder = BUILDER.get()
        parts = context.make_array(kind)(context, builder, code)
        self.kind, self._data, self._element = kind, parts.data, context.get_data_type(kind.dtype)
        self.shape = [Value(side) for side in cgutils.unpack_tuple(builder, parts.shape)]
        size = INTEGER(context.get_abi_sizeof(self._element))
        strides = cgutils.unpack_tuple(builder, parts.strides)
        self._steps: list[Index] = [Value(builder.sdiv(stride, size)) for stride in strides]
        if kind.layout == "C":
            self._steps[-1] = 1

    def address(self, index: "Index | tuple[Index, ...]") -> Any:
        """Point to an element. One index for several axes counts through a contiguous array."""
        if isinstance(index, tuple):
            first, *others = (n * step for n, step in zip(index, self._steps, strict=True))
            index = sum(others, first)
        elif self.kind.layout != "C":
            return self.address((index,))
        return BUILDER.get().gep(self._data, [convert(index, INTEGER)])

    def __getitem__(self, index: "Index | tuple[Index, ...]") -> Value:
        builder = BUILDER.get()
        code = builder.load(self.address(index))
        if isinstance(code.type, ir.IntType):
            widen = builder.sext if self.kind.dtype in types.signed_domain else builder.zext
            code = widen(code, INTEGER)
        return Value(code)

    def __setitem__(self, index: "Index | tuple[Index, ...]", value: Number) -> None:
        BUILDER.get().store(convert(value, self._element), self.address(index))


def promote(*numbers: Number) -> list[Any]:
    """Convert numbers to their common type in LLVM; Python's floats count as float32."""
    kinds = [
        each.code.type if isinstance(each, Value) else INTEGER if isinstance(each, int) else SINGLE
        for each in numbers
    ]
    vectors = [kind for kind in kinds if isinstance(kind, ir.VectorType)]
    common = vectors[0] if vectors else max(kinds, key=RANKS.index)
    return [convert(each, common) for each in numbers]


def convert(number: Number, kind: Any) -> Any:
    """Convert a number to a type of LLVM; it fills all lanes of a vector."""
    builder = BUILDER.get()
    if isinstance(number, Value) and (code := number.code).type == kind:
        return code
    if isinstance(kind, ir.VectorType):
        one = builder.insert_element(kind(None), convert(number, kind.element), LANE(0))
        return builder.shuffle_vector(one, one, ir.VectorType(LANE, kind.count)(None))
    if not isinstance(number, Value):
        return kind(number)
    if isinstance(code.type, ir.IntType):
        whole = builder.zext(code, INTEGER)
        return (builder.trunc if isinstance(kind, ir.IntType) else builder.sitofp)(whole, kind)
    if isinstance(kind, ir.IntType):
        return builder.fptosi(code, kind)
    return (builder.fptrunc if kind == SINGLE else builder.fpext)(code, kind)


def traced_range(start: Index, stop: Index, step: int = 1) -> Iterator[Value]:
    """Count upwards like `range`. The body is traced once, and must not ``break`` or ``return``."""
    builder = BUILDER.get()
    with cgutils.for_range_slice(builder, *promote(start, stop, step)) as (index, _):
        yield Value(index)
        last = builder.block
    # The kernels choose their vectors and their unrolling. LLVM's own would only take time.
    module = builder.module
    hint = module.add_metadata([ir.MetaDataString(module, "llvm.loop.disable_nonforced")])
    identity = ir.MDValue(module, [], name=str(len(module.metadata)))
    identity.operands = identity, hint  # LLVM identifies a loop by a node that contains itself
    last.terminator.set_metadata("llvm.loop", identity)


def when(condition: Value) -> AbstractContextManager[object]:
    """Run a block only if a condition holds."""
    return BUILDER.get().if_then(condition.code)


def where(condition: Value, then: Number, otherwise: Number) -> Value:
    """Choose one of two values, in each lane."""
    return Value(BUILDER.get().select(condition.code, *promote(then, otherwise)))


def minimum(a: Value, b: Number) -> Value:
    """Return the lower value, or `b` if one is NaN."""
    return where(a < b, a, b)


def maximum(a: Value, b: Number) -> Value:
    """Return the higher value, or `b` if one is NaN."""
    return where(a > b, a, b)


def _call(name: str, number: Value) -> Value:
    builder, code = BUILDER.get(), number.code
    return Value(builder.call(builder.module.declare_intrinsic(name, [code.type]), [code]))


def absolute(number: Value) -> Value:
    """Return the absolute value of one float."""
    return _call("llvm.fabs", number)


def split(number: Value) -> tuple[Value, Value]:
    """Split one finite float into the integer below it and the remaining fraction."""
    whole = _call("llvm.floor", number)
    return Value(convert(whole, INTEGER)), number - whole


#: Traced functions by their checksum. Numba can cache a closure of a number, but not of a function.
_FUNCTIONS: dict[int, Callable[..., None]] = {}


def _type_trace(_: Any, checksum: Any, arguments: Any) -> Any:
    def trace(context: Any, builder: Any, _: Any, values: Any) -> None:
        token = BUILDER.set(builder)
        try:
            placeholders = [
                Array(context, kind, code) if isinstance(kind, types.Array) else Value(code)
                for kind, code in zip(
                    arguments, cgutils.unpack_tuple(builder, values[1]), strict=True
                )
            ]
            _FUNCTIONS[checksum.literal_value](*placeholders)
        finally:
            BUILDER.reset(token)

    return types.void(checksum, arguments), trace


_trace: Callable[..., None] = intrinsic(prefer_literal=True)(_type_trace)


def traced_kernel(function: Callable[..., None]) -> Callable[..., None]:
    """Make a kernel that takes arrays and numbers by position, and writes into some of the arrays.

    It is compiled again if any file changes in its folder, or in this one.
    """
    name = f"{function.__module__}.{function.__name__}"
    checksum = zlib.crc32(f"{name} {hash_sources(function)}".encode())
    _FUNCTIONS[checksum] = function

    def kernel(*arguments: Any) -> None:
        _trace(checksum, arguments)

    kernel.__qualname__ = ".".join(name.split(".")[-2:])  # names its files in the cache
    return exact_kernel(kernel)


#: Values of a usual vector, of one register of AVX2, and of one row of a square.
LANES, REGISTER, ROW = 16, 8, 4
#: Bytes to which an array of float32 is aligned.
ALIGNMENT = 4


def aligned_zeros(*shape: int) -> FloatArray:
    """Make an array that begins at a line of the cache; a vector across two lines is slower."""
    size = math.prod(shape)
    memory = np.zeros(size + LANES, np.float32)
    start = -memory.ctypes.data // memory.itemsize % LANES
    return memory[start : start + size].reshape(shape)


def fill(number: Number, lanes: int = LANES) -> Value:
    """Repeat a number in all lanes."""
    return Value(convert(number, ir.VectorType(SINGLE, lanes)))


def _address(array: Array, position: Index, lanes: int) -> Any:
    if array.kind.dtype != types.float32 or array.kind.layout != "C":
        raise TypeError(f"vectors need a contiguous array of float32, got {array.kind}")
    return BUILDER.get().bitcast(array.address(position), ir.VectorType(SINGLE, lanes).as_pointer())


def load(array: Array, position: Index, lanes: int = LANES) -> Value:
    """Read successive values."""
    return Value(BUILDER.get().load(_address(array, position, lanes), align=ALIGNMENT))


def store(array: Array, position: Index, vector: Value) -> None:
    """Write successive values."""
    code = vector.code
    BUILDER.get().store(code, _address(array, position, code.type.count), align=ALIGNMENT)


def accumulate(array: Array, position: Index, vector: Value) -> None:
    """Add to successive values."""
    store(array, position, load(array, position, vector.code.type.count) + vector)


def prefetch(array: Array, position: Index) -> None:
    """Begin to bring a value into the processor's cache; it may lie outside the array."""
    builder, address = BUILDER.get(), _address(array, position, 1)
    signature = ir.FunctionType(ir.VoidType(), [address.type, LANE, LANE, LANE])
    function = builder.module.declare_intrinsic("llvm.prefetch.p0", fnty=signature)
    for_reading, into_all_caches, as_data = LANE(0), LANE(3), LANE(1)
    builder.call(function, [address, for_reading, into_all_caches, as_data])


def in_vectors(count: Value) -> Iterator[tuple[Value, int]]:
    """Loop over exactly `count` values; give the position and the lanes of each step."""
    whole = count - count % LANES
    for position in traced_range(0, whole, LANES):
        yield position, LANES
    for position in traced_range(whole, count):
        yield position, 1


def shuffle(a: Value, b: Value, lanes: Iterable[int]) -> Value:
    """Pick lanes of two vectors; those of `b` are numbered after those of `a`."""
    return Value(BUILDER.get().shuffle_vector(a.code, b.code, _make_mask(*lanes)))


@cache
def _make_mask(*lanes: int) -> Any:
    return ir.VectorType(LANE, len(lanes))(lanes)


def join(a: Value, b: Value) -> Value:
    """Concatenate two vectors of equal length."""
    return shuffle(a, b, range(2 * a.code.type.count))


def divide(vector: Value, lanes: int) -> list[Value]:
    """Cut a vector into shorter ones."""
    starts = range(0, vector.code.type.count, lanes)
    return [shuffle(vector, vector, range(start, start + lanes)) for start in starts]


def lane(vector: Value, number: int) -> Value:
    """Return the value of one lane."""
    return Value(BUILDER.get().extract_element(vector.code, LANE(number)))


def load_square(image: Array, position: Value) -> Value:
    """Read the square whose top left pixel has this position."""
    a, b, c, d = (load(image, position + row * image.shape[1], ROW) for row in range(ROW))
    return join(join(a, b), join(c, d))


def store_square(image: Array, position: Value, square: Value) -> None:
    """Write the square whose top left pixel has this position."""
    for row, values in enumerate(divide(square, ROW)):
        store(image, position + row * image.shape[1], values)


def dot(weights: Iterable[Number], values: Iterable[Value]) -> Value:
    """Add weighted values, lane by lane."""
    return reduce(add, (weight * value for weight, value in zip(weights, values, strict=True)))


def sum_each(registers: Sequence[Value]) -> Value:
    """Sum each of up to eight registers into one lane, by folding two into one three times."""
    folded = dict(enumerate([*registers, *[fill(0, REGISTER)] * (REGISTER - len(registers))]))
    for distance in (2, 4, 1):  # swapping neighbours takes the most instructions, so it comes last
        kept = [n + REGISTER if n & distance else n for n in range(REGISTER)]
        swapped = [n ^ distance for n in kept]
        pairs = {n: (folded[n], folded[n + distance]) for n in folded if not n & distance}
        folded = {n: shuffle(*pair, kept) + shuffle(*pair, swapped) for n, pair in pairs.items()}
    return folded[0]


def transpose(registers: Sequence[Value]) -> list[Value]:
    """Transpose eight registers, by swapping blocks of one, two and four lanes."""
    rows = list(registers)
    for distance in (1, 2, 4):
        upper = [(n ^ distance) + REGISTER if n & distance else n for n in range(REGISTER)]
        lower = [n ^ distance for n in upper]
        for first in (n for n in range(REGISTER) if not n & distance):
            pair = rows[first], rows[first + distance]
            rows[first], rows[first + distance] = shuffle(*pair, upper), shuffle(*pair, lower)
    return rows
