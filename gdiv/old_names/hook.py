"""Attach the rows of the table to modules as they are imported, and stand in for old modules."""

import inspect
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache, partial, wraps
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import find_spec
from types import ModuleType
from typing import Any, Self

from gdiv.old_names.keys import warn_once
from gdiv.old_names.table import CHANGED, MODULES, NAMES, Adapted, Changed

#: Every old name, with its row.
ROWS = {f"{holder}.{name}": row for holder, rows in NAMES.items() for name, row in rows.items()}
_MOVES = MODULES | {old: row for old, row in ROWS.items() if isinstance(row, str)}


def today(name: str) -> str:
    """Follow the moves of a dotted name, and of the modules and classes that hold it."""
    start = name
    while start and start not in _MOVES:
        start = start.rpartition(".")[0]
    return today(_MOVES[start] + name.removeprefix(start)) if start else name


def successor(old: str) -> str:
    """Name the replacement of an old name; empty if it has none."""
    row = ROWS.get(old)
    return today(row.new if isinstance(row, Adapted) else old)


def _load(name: str) -> Any:
    """Import a module, or a name of a module or class."""
    from pkgutil import resolve_name

    return resolve_name(name)


def _call(function: Callable[..., Any], keywords: dict[str, str], /, *args: Any, **kw: Any) -> Any:
    """Call a function with its keywords renamed."""
    return function(*args, **{keywords.get(key, key): value for key, value in kw.items()})


def _adapt(row: Adapted | Changed, function: Callable[[], Any]) -> Any:
    """Load the adapter of a row, or give today's function its old keywords."""
    if row.adapter:
        return _load(f"gdiv.old_names.{row.adapter}")
    target = function()
    signature = inspect.signature(target)
    old = {new: name for name, new in row.keywords.items()}
    renamed = [each.replace(name=old.get(key, key)) for key, each in signature.parameters.items()]
    adapter = partial(_call, target, row.keywords)
    vars(adapter).update(
        __name__=target.__name__,
        __doc__=target.__doc__,
        __signature__=inspect.Signature(renamed),
    )
    return adapter


@cache
def _adapted(old: str) -> Any:
    """Value of an old name that has an adapter; None for other names."""
    row = ROWS.get(old)
    return _adapt(row, partial(_load, successor(old))) if isinstance(row, Adapted) else None


def _use(old: str) -> Any:
    """Return the value of an old name, with a warning."""
    new = successor(old)
    value = _load(new) if _adapted(old) is None else _adapted(old)
    warn_once(f"{old} is deprecated" + (f"; use {new}" if new else " and has no successor"))
    return value


def find_attribute(module: str, name: str) -> Any:
    """Look up a name that a module does not define; this is its ``__getattr__``."""
    old = f"{module}.{name}"
    if old in ROWS:
        return _use(old)
    if _is_old_module(old):
        return import_module(old)
    if name == "__all__":  # for ``from module import *``
        present = (each for each in dir(import_module(today(module))) if not each.startswith("_"))
        return list(NAMES.get(module, {}) | dict.fromkeys(present))
    is_forwarded = today(module) != module and (name == "__version__" or not name.startswith("__"))
    if is_forwarded and hasattr(import_module(today(module)), name):
        return _use(old)
    raise AttributeError(f"module {module!r} has no attribute {name!r}")


def _is_old_module(name: str) -> bool:
    """Check whether a module has moved, alone or with its package."""
    if name in ROWS or today(name) == name:
        return False
    try:
        return find_spec(today(name)) is not None
    except ModuleNotFoundError:
        return False


class _Member:
    """Old method or property of a class."""

    def __init__(self, old: str) -> None:
        self.old = old

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        return _use(self.old).__get__(instance, owner)


class _Hidden:
    """Old name that its module imports for its own use, with another meaning."""

    def __init__(self, old: str) -> None:
        self.old = old

    def __get__(self, module: ModuleType, owner: type | None = None) -> Any:
        return _use(self.old)

    def __set__(self, module: ModuleType, value: Any) -> None:
        vars(module)[self.old.rpartition(".")[2]] = value


class _Module(ModuleType):
    """Base of modules with hidden names, which Dask can still pickle."""

    def __reduce__(self) -> tuple[Any, ...]:
        return import_module, (self.__name__,)


class _OldModule(_Module):
    """Stand-in for a module that has moved. A constant that is set on it is set in today's."""

    def __setattr__(self, name: str, value: Any) -> None:
        if not name.isupper() or isinstance(ROWS.get(f"{self.__name__}.{name}"), Adapted):
            return super().__setattr__(name, value)
        holder, _, new = today(f"{self.__name__}.{name}").rpartition(".")
        vars(self).setdefault("_replaced", {}).setdefault(name, getattr(_load(holder), new, None))
        setattr(_load(holder), new, value)

    def __delattr__(self, name: str) -> None:
        """Restore a constant; this is how `unittest.mock` undoes a patch."""
        if name not in vars(self).get("_replaced", {}):
            return super().__delattr__(name)
        setattr(self, name, self._replaced[name])


class BothForms(inspect.Signature):
    """Today's signature of a function, which also binds calls in its old form."""

    old: Callable[[], inspect.Signature] = inspect.Signature

    def replace(self, **changes: Any) -> Self:
        """Copy the signature; that of a bound method loses the first parameter of both forms."""
        copy = super().replace(**changes)
        kept = slice(len(self.parameters) - len(copy.parameters), None)
        copy.old = lambda: inspect.Signature(list(self.old().parameters.values())[kept])
        return copy

    def bind(self, /, *args: Any, **kwargs: Any) -> inspect.BoundArguments:
        """Bind a call to the form that fits; to ``*args, **kwargs`` if both do, by other names."""
        bound = []
        for bind in (super().bind, self.old().bind):
            with suppress(TypeError):
                bound.append(bind(*args, **kwargs))
        if not bound:
            return super().bind(*args, **kwargs)  # raises the error of today's form
        if bound[0].arguments.keys() == bound[-1].arguments.keys():
            return bound[0]
        return inspect.signature(lambda *args, **kwargs: None).bind(*args, **kwargs)


def _overload(function: Callable[..., Any], name: str, row: Changed) -> Callable[..., Any]:
    """Let a function also take its old form of call, and give results their old keys."""
    adapter = cache(partial(_adapt, row, lambda: function))

    @wraps(function)
    def either(*args: Any, **kwargs: Any) -> Any:
        if row.is_old(args, kwargs):
            warn_once(f"{name} is called in a deprecated form; {row.advice}")
            result = adapter()(*args, **kwargs)
        else:
            result = function(*args, **kwargs)
        return row.result(result) if row.result else result

    present = inspect.signature(function)
    both = BothForms(list(present.parameters.values()), return_annotation=present.return_annotation)
    both.old = lambda: inspect.signature(adapter())
    vars(either)["__signature__"] = both
    return either


def _attach(module: ModuleType) -> None:
    """Give one of today's modules, and its classes, their rows."""
    path = module.__name__
    lazy = vars(module).get("__getattr__")

    def find(name: str) -> Any:
        return lazy(name) if lazy and name in module.__all__ else find_attribute(path, name)

    vars(module)["__getattr__"] = find
    for name, row in CHANGED.items():
        if _module_of(name) == path:
            *owners, last = today(name).removeprefix(f"{path}.").split(".")
            holder = getattr(module, owners[0]) if owners else module
            setattr(holder, last, _overload(getattr(holder, last), today(name), row))
    hidden = {}
    for old, named in ROWS.items():
        owner, _, name = old.rpartition(".")
        if owner == path and name in vars(module) and isinstance(named, Adapted):
            hidden[name] = _Hidden(old)
        elif _is_class(owner) and _module_of(owner) == path:
            setattr(getattr(module, today(owner).rpartition(".")[2]), name, _Member(old))
    if hidden:
        module.__class__ = type("Module", (_Module,), hidden)


@cache
def _is_class(name: str) -> bool:
    """Check whether a dotted name is that of a class."""
    return name.rpartition(".")[2][0].isupper()


@cache
def _module_of(name: str) -> str:
    """Today's module of a function, class or method."""
    holder = today(name).rpartition(".")[0]
    return _module_of(holder) if _is_class(holder) else holder


class _Loader(SourceFileLoader):
    """Loader of those of today's modules that have rows."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        _attach(module)


class _Finder:
    """Finder of modules that have rows, and loader of old modules."""

    def __init__(self) -> None:
        self.holders = {_module_of(name) if _is_class(name) else name for name in NAMES}
        self.holders |= {_module_of(name) for name in CHANGED}
        self.holders |= {name.rpartition(".")[0] for name in MODULES}

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if not name.startswith("gdiv."):
            return None
        if _is_old_module(name):
            loader: Any = self
            return ModuleSpec(name, loader, is_package=True)
        spec = PathFinder.find_spec(name, path) if name in self.holders else None
        if spec and isinstance(spec.loader, SourceFileLoader):
            spec.loader = _Loader(name, spec.loader.path)
        return spec

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return _OldModule(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        module.__doc__ = f"Deprecated; use {today(module.__name__)}."
        vars(module)["__getattr__"] = partial(find_attribute, module.__name__)


def install() -> None:
    """Serve old names from now on; the package calls this before it imports its modules."""
    if not any(isinstance(finder, _Finder) for finder in sys.meta_path):
        sys.meta_path.insert(0, _Finder())
