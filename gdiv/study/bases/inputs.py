"""The inputs of a study: its scenes, and the outlines, terrain and stakes beside them."""

import html
import re
import shutil
import sys
from contextlib import suppress
from functools import cached_property
from pathlib import Path

import geopandas as gpd
import pandas as pd
import shapely
from odc.geo.geobox import GeoBox
from tqdm import tqdm

from gdiv.base.errors import InputError, SceneError, StudyError, counted, redacted
from gdiv.base.files import read_text
from gdiv.base.safe_writing import swap
from gdiv.catalog import Source, built_in_catalog
from gdiv.checks.sites import Selection, select_stakes
from gdiv.checks.stake_files import read_stakes
from gdiv.pixels.arrays import Image
from gdiv.scenes import outlines
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.companions import find_companions
from gdiv.scenes.downloads import fetch_file
from gdiv.scenes.elevation import TERRAIN_FILE, NoElevationError, read_elevation
from gdiv.scenes.grid import study_grid
from gdiv.scenes.masks import UNSTABLE_FILE
from gdiv.study.bases.storage import StoredStudy
from gdiv.study.stored.results import result_path
from gdiv.study.stored.uses import PIXELS
from gdiv.study.stored.workspace import relative

#: Start of the target of a Markdown link or of a link definition, unless it is a web or mail
#: address. Other schemes, such as ``javascript:``, can be spelt in too many ways to list them.
LINK = re.compile(r"(\][(:])(?!\s*(?:https?://|mailto:))\s*", re.IGNORECASE)
#: Optional files beside the scenes with polygons of stable ground.
STABLE_FILES = ("stable.geojson", "rock.geojson")
#: Optional files in the folder of a run or beside its scenes, and their content.
COMPANIONS = {
    "outline.geojson": "outline",
    "stakes.geojson": "stakes",
    TERRAIN_FILE: "elevation",
    **dict.fromkeys(STABLE_FILES, "stable ground"),
    UNSTABLE_FILE: "moving ground",
    "NOTE.md": "note",
}


class StudyInputs(StoredStudy):
    """Reading of the files beside the scenes."""

    def scene_source(self) -> Source:
        """Prepare the source for a search: render the twin if its scenes do not exist yet."""
        source = self.source
        if source.kind == "twin":
            self._render_twin()
            path = str(self.companions / "items.json")
            source = source.model_copy(update={"kind": "file", "path": path})
        self._lineage.use_file(PIXELS)
        return source

    def _render_twin(self) -> None:
        """Render the twin beside an earlier one, which it replaces once it is complete."""
        from gdiv.twin.scenes import is_rendered, render_twin  # loads a compiler

        grid = study_grid(self.glacier.bbox, self.glacier.crs)
        usable, seed, folder = self.profile.usable_scenes, self.profile.seed, self.companions
        if is_rendered(self.glacier, grid, usable, folder, seed):
            return
        aside = folder.with_suffix(".part")
        # Without a delay, an empty bar would appear where the scenes exist already.
        with tqdm(desc="rendering the twin", unit="scene", file=sys.stdout, delay=1) as bar:

            def advance(done: int, total: int) -> None:
                bar.total = total
                bar.update(done - bar.n)

            render_twin(self.glacier, grid, usable, aside, seed, advance)
        for file in folder.glob("*"):
            if file.is_file() and not (aside / file.name).exists():  # the user has added it
                shutil.copy2(file, aside)
        with self._replacing([folder.name]):
            swap(aside, folder)
            self._note_written(folder.name)

    @cached_property
    def companions(self) -> Path:
        """Folder of the outline, stakes, note and truth provided by the source."""
        if self.source.kind == "twin":
            return self.folder / "twin"
        return Path(self.source.path).parent if self.source.path else self.folder

    def companion(self, *names: str) -> Path:
        """Find a file by one of its names, in the run's folder, in `companions`, or in ``data``.

        Vector files and tables may be of any format. If there is none, the path is that of the
        first name in `companions`.
        """
        return next(iter(self._companions(*names)), self.companions / names[0])

    def _companions(self, *names: str) -> list[Path]:
        places = (self.folder, self.companions, self.folder / "data")
        folders = {each.resolve(): each for each in places}.values()
        paths = [path for each in folders for name in names for path in find_companions(each, name)]
        # In a stored study, this table may be a comparison with the stakes, not their surveys.
        compared = result_path(self.folder, "stakes", "table")
        return [path for path in paths if path != compared]

    @cached_property
    def note(self) -> str:
        """Markdown of the limitations in a NOTE.md beside the scenes, if any; HTML is escaped."""
        self._lineage.use_file("NOTE.md")
        file = self.companion("NOTE.md")
        text = html.escape(read_text(file), quote=False) if file.exists() else ""
        return LINK.sub(r"\1#", text.replace("&gt;", ">"))

    def outline(self, grid: GeoBox | None = None) -> gpd.GeoDataFrame:
        """Read the outline of the glacier.

        Parameters
        ----------
        grid : odc.geo.geobox.GeoBox, optional
            Grid whose CRS is used; by default that of the study.

        Returns
        -------
        geopandas.GeoDataFrame
            Outlines within the grid.
        """
        return outlines.read_outline(self._outline_file(), self.glacier, grid or self.grid)

    def check_outline(self) -> None:
        """Raise a StudyError, without any download, if the study has no way to get an outline."""
        if self.source.kind != "twin":  # which draws its own
            self._locate_outline()

    def _outline_file(self) -> str | Path:
        self._lineage.use_file("outline.geojson")
        location = self._locate_outline()
        if isinstance(location, Path):
            return location
        try:
            return fetch_file(location, self.glacier.outline_sha256)
        except OSError as error:
            raise InputError(
                f"the outline of {self.glacier.label} could not be read from {error}; "
                f"{self._how_to_add_outline()}"
            ) from None

    def _locate_outline(self) -> Path | list[str]:
        """The file beside the scenes, or else the addresses of the catalog."""
        named = self.glacier.outline
        if own := self._own_outline():
            return own
        label = self.glacier.label
        remedy = self._how_to_add_outline()
        if named is None:
            raise StudyError(f"{label} has no outline in the catalog; {remedy}")
        addresses = outlines.outline_addresses(named, self.services)
        if not addresses:
            folders = (built_in_catalog().services.outlines or [])[:1]
            raise StudyError(
                f"the outline of {label} is not downloaded, because the scenes are on this machine "
                f"or downloads are switched off; {remedy}. To download it, pass --catalog with a "
                f"file that contains: services: {{outlines: {folders}}}"
            )
        return addresses

    def _own_outline(self) -> Path | None:
        own, named = self.companion("outline.geojson"), self.glacier.outline
        is_named = isinstance(named, str) and "://" not in named and Path(named).exists()
        return own if own.exists() and (own.name == "outline.geojson" or not is_named) else None

    def _locate(self, name: str) -> list[Path | str]:
        """The files, or the addresses of the catalog, that are read for one of `COMPANIONS`."""
        files: list[Path] = self._companions(name)
        if name == UNSTABLE_FILE:  # the user's file adds to the neighbours of a download
            return list({file.parent: file for file in reversed(files)}.values())
        if name == STABLE_FILES[1] and self._companions(STABLE_FILES[0]):
            return []
        if name == "outline.geojson" and not self._own_outline():
            return [*outlines.outline_addresses(self.glacier.outline or [], self.services)]
        if name == TERRAIN_FILE and not files and self.source.kind != "twin":
            return [*filter(None, [self.glacier.dem or self.services.elevation])]
        return [*files[:1]]

    def _describe_files(self) -> list[str]:
        """State the file that is used for each kind of input, and those that it hides."""

        def shown(location: Path | str) -> str:
            if "://" in str(location):
                return redacted(str(location))
            return Path(relative(location, self.folder)).as_posix()

        lines = []
        for name, kind in COMPANIONS.items():
            used = self._locate(name)
            if self.source.kind == "twin":  # whose own files may not exist yet
                used = [each for each in used if each in self._companions(name)]
            hidden = [shown(file) for file in self._companions(name) if file not in used]
            parts = [", ".join(map(shown, used)), *(f"{file} is not used" for file in hidden)]
            if used or hidden:
                lines.append(f"  {kind}: {'; '.join(filter(None, parts))}")
        return ["files in use, as seen from the folder of the run:", *lines] if lines else []

    def _how_to_add_outline(self) -> str:
        own = self.companion("outline.geojson")
        return f"put an outline.geojson beside the scenes' items.json, or save it as {own}"

    def moving_ground_on(self, grid: GeoBox) -> gpd.GeoDataFrame:
        """Read the outlines of other moving terrain, in the CRS of a grid.

        Parameters
        ----------
        grid : odc.geo.geobox.GeoBox
            Grid of the study.

        Returns
        -------
        geopandas.GeoDataFrame
            Polygons of other glaciers, if the outlines distinguish them, and of an
            `unstable.geojson` beside the scenes; may be empty.
        """
        other = outlines.read_other_ice(self._outline_file(), self.glacier, grid)
        self._lineage.use_file(UNSTABLE_FILE)
        unstable = [
            outlines.read_polygons(file, "unstable ground", grid)[["geometry"]]
            for file in self._locate(UNSTABLE_FILE)
        ]
        return pd.concat([other, *unstable], ignore_index=True) if unstable else other

    def stable_ground_on(self, grid: GeoBox) -> gpd.GeoDataFrame | None:
        """Read the polygons of stable ground of the source, in the CRS of a grid.

        Parameters
        ----------
        grid : odc.geo.geobox.GeoBox
            Grid of the study.

        Returns
        -------
        geopandas.GeoDataFrame or None
            Polygons of a `stable.geojson` or `rock.geojson` beside the scenes; None without one.
        """
        for name in STABLE_FILES:
            self._lineage.use_file(name)
            file = self.companion(name)
            if file.exists():
                ground = outlines.read_polygons(file, "stable ground", grid)
                if not ground.intersects(shapely.box(*grid.boundingbox)).any():
                    raise StudyError(
                        f"{file.name} beside the scenes has no polygon within the study's box; "
                        f"check its CRS and position"
                    )
                return ground
        return None

    def elevation_on(self, grid: GeoBox) -> Image | None:
        """Read the elevation in metres, ``(H, W)``; None if there is no elevation model.

        It is a `dem.tif` beside the scenes, or else the catalog's `dem` or `services.elevation`.
        """
        self._lineage.use_file(TERRAIN_FILE)
        location = next(iter(self._locate(TERRAIN_FILE)), None)
        # The terrain of a twin differs from that of the glacier.
        if location is None or (self.synthetic and isinstance(location, str)):
            return None
        try:
            return read_elevation(location, self.glacier, grid)
        except NoElevationError as error:  # the velocities do not depend on the elevation
            print(f"motion against the slope is not flagged: {error}")
            return None

    def stakes(self) -> gpd.GeoDataFrame:
        """Read the stakes of the source, or otherwise those of the catalog.

        Returns
        -------
        geopandas.GeoDataFrame
            ``name``, ``year`` and ``speed`` (m/yr) of each stake.
        """
        self._lineage.use_file("stakes.geojson")
        return read_stakes(self.companion("stakes.geojson"), self.glacier)

    def _select_stakes(self) -> Selection:
        """Choose the stakes for the count, for every score and for every map."""
        stakes, is_searched = self.stakes(), self.path("items").exists()
        grid = study_grid(self.glacier.bbox, self.glacier.crs)
        if is_searched:
            with suppress(OSError, ValueError, SceneError):  # items of another place or source
                grid = grid_of_items(self._read_items(), self.source.image, self.glacier)
        ice = shapely.box(*grid.boundingbox)  # until notebook 01 has got the outline
        if len(stakes) and (is_searched or self._own_outline()):
            ice = self.outline(grid).make_valid().union_all()
        return select_stakes(stakes, self.glacier, ice, grid)

    def check_stakes(self) -> str:
        """Count the usable stakes in the user's file, if any; a fault in it ends a run early."""
        files = self._companions("stakes.geojson")
        if not files or files[0].parent == self.folder / "twin":
            return ""
        stakes, (surveys, sites, notes) = self.stakes(), self._select_stakes()
        count = (
            f"{files[0].name}: {len(surveys)} of {counted(len(stakes), 'survey')} can be compared, "
            f"at {len(sites)} of {counted(stakes.name.nunique(), 'stake')}"
        )
        return "; ".join([count, *notes, *(f"{file.name} is not used" for file in files[1:])])
