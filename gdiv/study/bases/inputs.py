"""The inputs of a study: its scenes, and the outlines, terrain and stakes beside them."""

import html
import re
import sys
from functools import cached_property
from pathlib import Path

import geopandas as gpd
import pandas as pd
import shapely
from odc.geo.geobox import GeoBox
from tqdm import tqdm

from gdiv.base.errors import StudyError, counted, listed
from gdiv.base.files import read_text
from gdiv.catalog import (
    Source,
    built_in_catalog,
)
from gdiv.imagery import outlines
from gdiv.imagery.elevation import TERRAIN_FILE, ElevationError, read_elevation
from gdiv.imagery.files.locations import find_companions
from gdiv.imagery.grid import box_polygon, study_grid
from gdiv.imagery.local.polygons import UNSTABLE_FILE
from gdiv.images.arrays import Image
from gdiv.study.bases.storage import StoredStudy
from gdiv.study.stored.results import (
    result_path,
)
from gdiv.study.stored.workspace import (
    log_access,
)
from gdiv.validation.stake_files import has_vectors
from gdiv.validation.stakes import read_stakes

#: Start of the target of a Markdown link or of a link definition, unless it is a web or mail
#: address. Other schemes, such as ``javascript:``, can be spelt in too many ways to list them.
LINK = re.compile(r"(\][(:])(?!\s*(?:https?://|mailto:))\s*", re.IGNORECASE)
#: Optional files beside the scenes with polygons of stable ground.
STABLE_FILES = ("stable.geojson", "rock.geojson")


class StudyInputs(StoredStudy):
    """Reading of the files beside the scenes."""

    def scene_source(self) -> Source:
        """Prepare the source for a search: render the twin if its scenes do not exist yet."""
        self._note_read("scenes")
        if self.source.kind != "twin":
            return self.source
        from gdiv.twin.scenes import render_twin  # loads a compiler, which takes a second

        grid = study_grid(self.glacier.bbox, self.glacier.crs)
        usable = self.profile.usable_scenes
        # Without a delay, an empty bar would appear where the scenes exist already.
        with tqdm(desc="rendering the twin", unit="scene", file=sys.stdout, delay=1) as bar:

            def advance(done: int, total: int) -> None:
                bar.total = total
                bar.update(done - bar.n)

            seed = self.profile.seed
            path = render_twin(self.glacier, grid, usable, self.companions, seed, advance)
        return self.source.model_copy(update={"kind": "file", "path": str(path)})

    @cached_property
    def companions(self) -> Path:
        """Folder of the outline, stakes, note and truth provided by the source."""
        if self.source.kind == "twin":
            return self.folder / "twin"
        return Path(self.source.path).parent if self.source.path else self.folder

    def companion(self, *names: str) -> Path:
        """Find a file by one of its names, in `companions` or else beside the run's `items.json`.

        Vector files and tables may be of any format. If there is none, the path is that of the
        first name in `companions`.
        """
        return next(iter(self._companions(*names)), self.companions / names[0])

    def _companions(self, *names: str) -> list[Path]:
        folders = (self.companions, self.folder / "data")
        paths = [path for each in folders for name in names for path in find_companions(each, name)]
        results = [result_path(self.folder, name) for name in ("stakes", "scenes")]
        return [path for path in paths if path not in results]

    @cached_property
    def note(self) -> str:
        """Markdown of the limitations in a NOTE.md beside the scenes, if any; HTML is escaped."""
        log_access("read", "NOTE.md")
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
        self._note_read("outline.geojson")
        location = self._locate_outline()
        if isinstance(location, Path):
            return location
        try:
            return outlines.fetch_outlines(location, self.glacier.outline_sha256)
        except OSError as error:
            raise outlines.VectorError(
                f"the outline of {self.glacier.label} could not be read from {error}; "
                f"{self._how_to_add_outline()}"
            ) from None

    def _locate_outline(self) -> Path | list[str]:
        """The file beside the scenes, or else the addresses of the catalog."""
        own = self.companion("outline.geojson")
        named = self.glacier.outline
        is_named = isinstance(named, str) and "://" not in named and Path(named).exists()
        if own.exists() and (own.name == "outline.geojson" or not is_named):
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
        self._note_read(UNSTABLE_FILE)
        file = self.companion(UNSTABLE_FILE)
        if not file.exists():
            return other
        unstable = outlines.read_polygons(file, "unstable ground", grid)
        return pd.concat([other, unstable[["geometry"]]], ignore_index=True)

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
            self._note_read(name)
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
        self._note_read(TERRAIN_FILE)
        own = self.companion(TERRAIN_FILE)
        location = own if own.exists() else self.glacier.dem or self.services.elevation
        # The terrain of a twin differs from that of the glacier.
        if location is None or (self.synthetic and location is not own):
            return None
        try:
            return read_elevation(location, self.glacier, grid)
        except ElevationError as error:  # the velocities do not depend on the elevation
            print(f"no hillshade, and motion against the slope is not flagged: {error}")
            return None

    def stakes(self, year: int | None = None) -> gpd.GeoDataFrame:
        """Read the stakes of the source, or otherwise those of the catalog.

        Parameters
        ----------
        year : int, optional
            Year of the survey, since stakes move; all surveys by default.

        Returns
        -------
        geopandas.GeoDataFrame
            ``name``, ``year`` and ``speed`` (m/yr) of each stake.
        """
        self._note_read("stakes.geojson")
        stakes = read_stakes(self.companion("stakes.geojson"), self.glacier)
        return stakes if year is None else stakes[stakes.year == year]

    def check_stakes(self) -> str:
        """Count the usable stakes in the user's file, if any; a fault in it ends a run early."""
        files = self._companions("stakes.geojson")
        if not files or self.source.kind == "twin":
            return ""
        stakes = self.stakes()
        periods = self.glacier.years.periods
        if has_vectors(stakes):
            start = pd.Timestamp(self.glacier.season.dates(periods[0][0])[0])
            end = pd.Timestamp(self.glacier.season.dates(periods[-1][-1])[1])
            in_time = (stakes.end > start) & (stakes.start < end)
        else:
            in_time = stakes.year.isin([period[-1] for period in periods])
        in_box = stakes.to_crs(4326).intersects(box_polygon(self.glacier.bbox))
        usable = stakes[in_time & in_box & stakes.speed.notna()]
        text = (
            f"{files[0].name}: {len(usable)} of {counted(len(stakes), 'survey')} can be compared, "
            f"at {usable.name.nunique()} of {counted(stakes.name.nunique(), 'stake')}"
        )
        if not in_time.all():
            text += f"; outside the years of the study: {listed(sorted(stakes.year[~in_time]))}"
        return text + "".join(f"; {file.name} is not used" for file in files[1:])
