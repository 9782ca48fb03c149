"""What is studied: a glacier, the source of its scenes, and the files that describe its ground."""

from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.archives.elevation_tiles import fetch_elevation
from gdiv.archives.sources import make_links_absolute, read_collection
from gdiv.archives.stac_items import dictionary
from gdiv.base.errors import FixableError, InputError, StudyError, redacted
from gdiv.base.files import read_text, relative
from gdiv.base.hashes import hash_values, hash_with_parts, list_folder
from gdiv.catalog import Glacier, Services, Source, built_in_catalog, services_of
from gdiv.checks.stake_files import read_stakes
from gdiv.geo import outlines
from gdiv.geo.downloads import fetch_file
from gdiv.geo.elevation import TERRAIN_FILE, NoElevationError
from gdiv.geo.masks import UNSTABLE_FILE, make_masks
from gdiv.geo.outlines import find_companions
from gdiv.pixels.arrays import Image, Mask

#: Optional files in the folder of a run, or else beside its scenes. Vectors and tables may be of
#: any format.
FILES = {
    "outline": ["outline.geojson"],
    "stakes": ["stakes.geojson"],
    "elevation": [TERRAIN_FILE],
    "stable ground": ["stable.geojson", "rock.geojson"],
    "moving ground": [UNSTABLE_FILE],
    "note": [outlines.NOTE],
}
#: Keys of a glacier that count as another input than "glacier", or as none.
OF_FILES = {"outline": {"outline", "outline_sha256", "rgi"}, "stakes": {"stakes", "stake_groups"}}
OF_LABEL = {"label", "country", "speed", "references"}


@dataclass(frozen=True)
class Site:
    """The inputs of a study in a `folder`; those of its source lie `beside` the scenes."""

    key: str
    glacier: Glacier
    source: Source
    folder: Path
    beside: Path

    @property
    def is_twin(self) -> bool:
        """Whether gdiv renders the scenes, into `beside`."""
        return self.source.kind == "twin"

    @property
    def archive(self) -> Source:
        """The source as it is searched; the scenes of a twin are a file of items."""
        rendered = {"kind": "file", "path": str(self.beside / "items.json")}
        return self.source.model_copy(update=rendered) if self.is_twin else self.source

    @cached_property
    def services(self) -> Services:
        """The addresses of outlines and elevation that may be contacted."""
        return services_of(self.key, self.source)

    def list_files(self, kind: str) -> list[Path]:
        """List the files of one of the `FILES`, in the order of their priority."""
        places = {each.resolve(): each for each in (self.folder, self.beside)}.values()
        return [file for at in places for name in FILES[kind] for file in find_companions(at, name)]

    def locate(self, kind: str) -> list[Path | str]:
        """List the files, or the addresses of the catalog, that are read for one of the `FILES`."""
        files, named = self.list_files(kind), self.glacier.outline
        if kind == "moving ground":  # the user's file adds to the neighbours of the inventory
            return list({file.parent: file for file in reversed(files)}.values())
        if kind == "outline" and not (files and self._has_priority(files[0])):
            return [*outlines.outline_addresses(named or [], self.services)]
        if kind == "elevation" and not files and not self.is_twin:
            return [*filter(None, [self.glacier.dem or self.services.elevation])]
        return [*files[:1]]

    def _has_priority(self, outline: Path) -> bool:
        """Check an outline against a file that the catalog names, as that of ``--outline``."""
        named = self.glacier.outline
        is_named = isinstance(named, str) and "://" not in named and Path(named).exists()
        return outline.parent == self.folder or outline.name == "outline.geojson" or not is_named

    def describe_files(self) -> list[str]:
        """State the file that is used for each kind of input, and those that it hides."""

        def shown(location: Path | str) -> str:
            if "://" in str(location):
                return redacted(str(location))
            return Path(relative(location, self.folder)).as_posix()

        lines = []
        for kind in FILES:
            used = self.locate(kind)
            hidden = [f"{shown(f)} is not used" for f in self.list_files(kind) if f not in used]
            if parts := list(filter(None, [", ".join(map(shown, used)), *hidden])):
                lines.append(f"  {kind}: {'; '.join(parts)}")
        return ["files in use, relative to the run folder:", *lines] if lines else []

    def hash_input(self, kind: str) -> str:
        """Hash the "glacier", its "label", its "scenes" or one of the `FILES`, without any path."""
        if kind == "scenes":
            return self._hash_scenes()
        if kind == "label":
            return hash_values(self.glacier.model_dump(include=OF_LABEL))
        if kind == "glacier":
            others = OF_LABEL.union({"dem", "source"}, *OF_FILES.values())
            return hash_values(self.glacier.model_dump(exclude=others))
        stated = self.glacier.model_dump(include=OF_FILES.get(kind, set()) - {"outline"})
        if not self.glacier.stake_groups:  # the records of earlier releases lack this key
            stated.pop("stake_groups", None)
        used = (str(each) for each in self.locate(kind))
        return hash_values(stated, [e if "://" in e else hash_with_parts(Path(e)) for e in used])

    def _hash_scenes(self) -> str:
        """Hash the source, and the files of one that lies on this machine."""
        source = self.archive
        is_file = source.kind == "file"
        unimportant = {"path", "label", "licence", *(["collection"] if is_file else [])}
        described = source.model_dump(exclude=unimportant)
        if not is_file:
            return hash_values(described)
        try:
            items = read_collection(Path(str(source.path)))
        except (OSError, ValueError):  # notebook 01 reports that
            return "unreadable"
        listing = cache(list_folder)
        for item in items:
            make_links_absolute(item, Path(str(source.path)).parent)
            for asset in dictionary(item.get("assets")).values():
                link = dictionary(asset).get("href")
                if isinstance(link, str) and "://" not in link:
                    asset["href"] = hash_with_parts(_find_file(link), listing)
        return hash_values(described, items)

    def require_outline(self) -> list[Path | str]:
        """Locate the outline; raise a StudyError, without any download, if there is none."""
        if found := self.locate("outline"):
            return found
        if self.glacier.outline is None:
            raise StudyError(f"{self.glacier.label} has no outline in the catalog; {self._remedy}")
        folders = (built_in_catalog().services.outlines or [])[:1]
        raise StudyError(
            f"the outline of {self.glacier.label} is not downloaded, because the scenes are on "
            f"this machine or downloads are switched off; {self._remedy}. To download it, pass "
            f"--catalog with a file that contains: services: {{outlines: {folders}}}"
        )

    @property
    def _remedy(self) -> str:
        return f"save one as {self.folder / 'outline.geojson'}"

    def _fetch_outline(self) -> Any:
        found = self.require_outline()
        if isinstance(found[0], Path):
            return found[0]
        try:
            return fetch_file(list(map(str, found)), self.glacier.outline_sha256)
        except OSError as error:
            raise InputError(
                f"the outline of {self.glacier.label} could not be read from {error}; "
                f"{self._remedy}"
            ) from None

    def read_outline(self, grid: GeoBox) -> gpd.GeoDataFrame:
        """Read the polygons of the glacier that lie within a grid, in its projection."""
        return outlines.read_outline(self._fetch_outline(), self.glacier, grid)

    def read_moving_ground(self, grid: GeoBox) -> gpd.GeoDataFrame:
        """Read the other glaciers in the file of the outline, and any unstable ground."""
        other = outlines.read_other_ice(self._fetch_outline(), self.glacier, grid)
        unstable = [
            outlines.read_polygons(file, "unstable ground", grid)[["geometry"]]
            for file in self.locate("moving ground")
        ]
        return pd.concat([other, *unstable], ignore_index=True) if unstable else other

    def read_stable_ground(self, grid: GeoBox) -> gpd.GeoDataFrame | None:
        """Read the polygons to which stable ground is limited; None without a file."""
        for file in self.locate("stable ground"):
            ground = outlines.read_polygons(file, "stable ground", grid)
            if not ground.intersects(shapely.box(*grid.boundingbox)).any():
                raise StudyError(
                    f"{Path(file).name} has no polygon within the study's box; check its CRS and "
                    "position"
                )
            return ground
        return None

    def read_elevation(self, grid: GeoBox, is_synthetic: bool = False) -> Image | None:
        """Read the elevation in metres; None without a model. No service has a twin's terrain."""
        location = next(iter(self.locate("elevation")), None)
        if location is None or (is_synthetic and isinstance(location, str)):
            return None
        try:
            return fetch_elevation(location, self.glacier, grid)
        except NoElevationError as error:  # the velocities do not depend on the elevation
            print(f"vectors that point uphill cannot be flagged: {error}")
            return None

    def read_masks(self, grid: GeoBox) -> xr.Dataset:
        """Make the masks ``glacier`` and ``stable``."""
        ground, moving = self.read_stable_ground(grid), self.read_moving_ground(grid)
        return make_masks(self.read_outline(grid), grid, ground=ground, moving=moving)

    def guess_ice(self, grid: GeoBox) -> Mask:
        """Draw the ice for an estimate; without an outline, all of the box counts."""
        try:
            return make_masks(self.read_outline(grid), grid).glacier.values
        except FixableError as error:
            print(f"note: the whole bounding box is treated as ice, because {error}")
            return np.ones(grid.shape.yx, bool)

    def read_stakes(self) -> gpd.GeoDataFrame:
        """Read the surveys of a file, or else those of the catalog."""
        return read_stakes(next(iter(self.list_files("stakes")), self.folder), self.glacier)

    def read_note(self) -> str:
        """Read the limits that a user has stated for the scenes."""
        return "".join(read_text(file) for file in self.locate("note"))


def _find_file(link: str) -> Path:
    """Find the file of a link, which may name a part of it, as in an archive or in netCDF."""
    path = Path(link)
    return next((each for each in (path, *path.parents) if each.is_file()), path)
