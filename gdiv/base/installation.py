"""The installed gdiv: its version, its data files, its packages and its environment."""

import hashlib
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from importlib import import_module
from importlib.metadata import PackageNotFoundError, version
from importlib.util import find_spec
from pathlib import Path

__version__ = "1.1.0"
#: Folder of the package.
PACKAGE = Path(__file__).parents[1]
#: Environment variable with the path of the user's catalog, inherited by the notebooks' kernels.
OWN_CATALOG = "GDIV_CATALOG"
#: Packages whose versions results may depend on.
PACKAGES = ("numpy", "numba", "scipy", "rasterio", "xarray", "torch")


def checkout() -> Path | None:
    """Find the root of the clone from which gdiv is imported; None for an installed wheel."""
    root = PACKAGE.parent
    is_checkout = (root / "data_catalog.yaml").is_file() and (root / "notebooks").is_dir()
    return root if is_checkout else None


def shipped_path(name: str) -> Path:
    """Locate "data_catalog.yaml", "notebooks" or "published" in the checkout or in the wheel."""
    root = checkout()
    if root is None:
        return PACKAGE / name
    return root / "results" / "published" if name == "published" else root / name


def use_own_projections() -> None:
    """Hide another program's database of projections from a rasterio that has its own.

    QGIS, conda and PostGIS name that of their own version of PROJ in ``PROJ_DATA`` or ``PROJ_LIB``.
    Rasterio prefers it, and then fails on every projection. Child processes keep the variables.
    """
    names = {"PROJ_DATA", "PROJ_LIB"} & set(os.environ)
    rasterio = find_spec("rasterio") if names else None
    if rasterio and rasterio.origin and Path(rasterio.origin).with_name("proj_data").is_dir():
        for name in names:
            os.putenv(name, os.environ.pop(name))
        with import_module("rasterio").Env():  # if it was imported first, this resets its search
            pass


def has_address_cap() -> bool:
    """Check whether ``ulimit -v`` caps the addresses of this process, as some batch systems do."""
    if sys.platform == "linux":
        import resource

        return resource.getrlimit(resource.RLIMIT_AS)[0] != resource.RLIM_INFINITY
    else:
        return False


def keep_arrow_within_cap() -> None:
    """Under such a cap, keep PyArrow from reserving a gigabyte. This must precede its import."""
    if has_address_cap():
        os.environ.setdefault("ARROW_DEFAULT_MEMORY_POOL", "system")


@cache
def code_hash() -> str:
    """Hash of gdiv's modules, sixteen hexadecimal digits."""
    digest = hashlib.sha256()
    for path in sorted(each.relative_to(PACKAGE) for each in PACKAGE.rglob("*.py")):
        digest.update(path.as_posix().encode())
        digest.update((PACKAGE / path).read_bytes())
    return digest.hexdigest()[:16]


@cache
def versions() -> str:
    """List the versions of the installed packages that results may depend on."""
    import cv2  # listed under different names by conda and pip

    installed = [f"opencv {cv2.__version__}"]
    for name in PACKAGES:
        with suppress(PackageNotFoundError):
            installed.append(f"{name} {version(name)}")
    return ", ".join(installed)


@contextmanager
def environment(**values: str | None) -> Iterator[None]:
    """Set environment variables within a block, then restore them; None unsets one."""
    before = {name: os.environ.get(name) for name in values}
    _update_environment(values)
    try:
        yield
    finally:
        _update_environment(before)


def _update_environment(values: dict[str, str | None]) -> None:
    for name, value in values.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value


def find_published(name: str) -> Path:
    """Locate a figure or table from the published study of the Rhone Glacier.

    These files are installed with gdiv.

    Parameters
    ----------
    name : {"rhone-maps.png", "moving-ice.png", "rhone-scores.csv", "rhone-ablation.csv"}
        Name of the file.

    Returns
    -------
    pathlib.Path
        Path of the file.

    Examples
    --------
    >>> import gdiv
    >>> gdiv.find_published("rhone-scores.csv").exists()
    True
    """
    return shipped_path("published") / name
