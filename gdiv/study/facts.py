"""Facts of a study, from its catalog entries and its source."""

import html
import re
import sys
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import geopandas as gpd
import pandas as pd
import shapely
from odc.geo.geobox import GeoBox
from tqdm import tqdm

from gdiv.catalog import Glacier, Profile, Services, Source, built_in_catalog, services_of
from gdiv.files import read_text
from gdiv.imagery import outlines
from gdiv.imagery.companions import find_companions
from gdiv.imagery.downloads import fetch_outlines, outline_addresses
from gdiv.imagery.elevation import TERRAIN_FILE, ElevationError, read_elevation
from gdiv.imagery.grid import study_grid
from gdiv.imagery.items import MARKS, is_synthetic
from gdiv.imagery.placement import box_polygon
from gdiv.images.arrays import Image
from gdiv.study.journal import log_access
from gdiv.study.provenance import code_hash, versions
from gdiv.study.results import result_path
from gdiv.study.store import read_result
from gdiv.study.workspace import StudyError
from gdiv.velocity.stakes import read_stakes
from gdiv.velocity.surveys import has_vectors
from gdiv.version import __version__
from gdiv.wording import counted, listed

__all__ = ["STABLE_FILES", "UNSTABLE_FILE", "Facts"]

#: Start of the target of a Markdown link or of a link definition, unless it is a web or mail
#: address. Other schemes, such as ``javascript:``, can be spelt in too many ways to list them.
LINK = re.compile(r"(\][(:])(?!\s*(?:https?://|mailto:))\s*", re.IGNORECASE)
#: Optional files beside the scenes with polygons of stable ground.
STABLE_FILES = ("stable.geojson", "rock.geojson")
#: Optional file beside the scenes with polygons of other moving terrain: landslides, water.
UNSTABLE_FILE = "unstable.geojson"


@dataclass(frozen=True, repr=False)
class Facts:
    """Catalog entries of a study and facts derived from them.

    Attributes
    ----------
    key : str
        Name of the glacier in the catalog.
    profile_key : str
        Name of the profile in the catalog.
    source_name : str
        Source as given by the user; empty for the default.
    folder : Path
        Folder of the run.
    glacier : Glacier
    profile : Profile
    source : Source
        The catalog entries.
    """

    key: str
    profile_key: str
    source_name: str
    folder: Path
    glacier: Glacier
    profile: Profile
    source: Source

    @property
    def synthetic(self) -> bool:
        """True if the scenes were rendered by a twin instead of acquired by a satellite."""
        if self.source.kind == "twin":
            return True
        items = result_path(self.folder, "items")
        return items.exists() and is_synthetic(read_result(items, "items"))

    @property
    def subject(self) -> str:
        """Name of the glacier for titles, marked if the scenes are synthetic."""
        return f"synthetic {self.glacier.label}" if self.synthetic else self.glacier.label

    @property
    def marks(self) -> dict[str, str]:
        """Attributes that mark products of synthetic scenes; none for real scenes."""
        return dict(MARKS) if self.synthetic else {}

    @property
    def seasons(self) -> list[int]:
        """Season years that the study needs."""
        return self.glacier.years.seasons

    @property
    def caution(self) -> str:
        """Limitation due to shared seasons; empty if validation has its own seasons."""
        years = self.glacier.years
        if years.train != years.validation:
            return ""
        named = ", ".join(map(str, sorted(set(years.train))))
        return (
            f"{self.glacier.label} is trained and validated on the same season years ({named}): "
            "training and validation share their pairs, so agreement with the labels is not "
            "evidence, and the errors cannot be checked with another season pair"
        )

    @cached_property
    def services(self) -> Services:
        """The addresses of outlines, ITS_LIVE and elevation that this study may contact."""
        return services_of(self.key, self.source)

    @property
    def itslive(self) -> dict[str, str]:
        """The arguments ``catalog`` and ``stac`` for ITS_LIVE; empty if they are switched off."""
        log_access("read", "itslive")
        addresses = self.services.itslive
        return {name: getattr(addresses, name, None) or "" for name in ("catalog", "stac")}

    @cached_property
    def companions(self) -> Path:
        """Folder of the outline, stakes, note and truth provided by the source."""
        if self.source.kind == "twin":
            return self.folder / "twin"
        return Path(self.source.path).parent if self.source.path else self.folder

    def companion(self, *names: str) -> Path:
        """Find a file that accompanies the scenes.

        Parameters
        ----------
        *names : str
            Names that the file may have. Vector files and tables may be of any format.

        Returns
        -------
        Path
            The file in `companions`, or otherwise beside the run's own `items.json`. If there is
            none, the path of the first name in `companions`.
        """
        return next(iter(self._companions(*names)), self.companions / names[0])

    def _companions(self, *names: str) -> list[Path]:
        """All files that have one of the names, in any format, the preferred one first."""
        folders = (self.companions, self.folder / "data")
        paths = [path for each in folders for name in names for path in find_companions(each, name)]
        results = [result_path(self.folder, name) for name in ("stakes", "scenes")]
        return [path for path in paths if path not in results]

    @cached_property
    def note(self) -> str:
        """Read the limitations in a NOTE.md beside the scenes; empty if there is none.

        HTML is escaped, so that it appears as text.

        Returns
        -------
        str
            Markdown.
        """
        log_access("read", "NOTE.md")
        file = self.companion("NOTE.md")
        text = html.escape(read_text(file), quote=False) if file.exists() else ""
        return LINK.sub(r"\1#", text.replace("&gt;", ">"))

    def scene_source(self) -> Source:
        """Prepare the source for a search: render the twin if its scenes do not exist yet."""
        log_access("read", "scenes")
        if self.source.kind != "twin":
            return self.source
        from gdiv.twin.scenes import render_twin  # loads a compiler, which takes a second

        grid = study_grid(self.glacier.bbox, self.glacier.crs)
        usable = self.profile.usable_scenes
        # Without a delay, an empty bar would appear where the scenes exist already.
        with tqdm(desc="rendering the twin", unit="scene", file=sys.stdout, delay=1) as bar:

            def report(done: int, total: int) -> None:
                bar.total = total
                bar.update(done - bar.n)

            seed = self.profile.seed
            path = render_twin(self.glacier, grid, usable, self.companions, seed, report)
        return self.source.model_copy(update={"kind": "file", "path": str(path)})

    def _outline_file(self) -> str | Path:
        """Outlines beside the scenes, else those of the catalog."""
        log_access("read", "outline.geojson")
        own = self.companion("outline.geojson")
        named = self.glacier.outline
        is_named = isinstance(named, str) and "://" not in named and Path(named).exists()
        if own.exists() and (own.name == "outline.geojson" or not is_named):
            return own
        label = self.glacier.label
        remedy = f"put an outline.geojson beside the scenes' items.json, or save it as {own}"
        if self.glacier.outline is None:
            raise StudyError(f"{label} has no outline in the catalog; {remedy}")
        addresses = outline_addresses(self.glacier.outline, self.services)
        if not addresses:
            folders = (built_in_catalog().services.outlines or [])[:1]
            raise StudyError(
                f"the outline of {label} is not downloaded, because the scenes are on this machine "
                f"or downloads are switched off; {remedy}. To download it, pass --catalog with a "
                f"file that contains: services: {{outlines: {folders}}}"
            )
        try:
            return fetch_outlines(addresses, self.glacier.outline_sha256)
        except OSError as error:
            raise outlines.VectorError(
                f"the outline of {label} could not be read from {error}; {remedy}"
            ) from None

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
        log_access("read", UNSTABLE_FILE)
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
            log_access("read", name)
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
        """Read the elevation model on a grid.

        Parameters
        ----------
        grid : odc.geo.geobox.GeoBox
            Grid of the study.

        Returns
        -------
        ndarray or None
            Elevation in metres, ``(H, W)``, from a `dem.tif` beside the scenes or from the
            catalog's `dem` or `services.elevation`; None if there is none.
        """
        log_access("read", TERRAIN_FILE)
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
        log_access("read", "stakes.geojson")
        stakes = read_stakes(self.companion("stakes.geojson"), self.glacier)
        return stakes if year is None else stakes[stakes.year == year]

    def check_stakes(self) -> str:
        """Read the user's file of stakes, so that a fault in it ends a run early.

        Returns
        -------
        str
            Number of stakes that the study compares; empty without such a file.
        """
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

    def provenance(self) -> dict[str, str]:
        """Describe the provenance of results.

        Returns
        -------
        dict of str to str
            Attributes for files: source, glacier, profile, seed, licence, code and versions.
        """
        return {
            **self.marks,
            "source": f"gdiv {__version__}, {self.source.label}",
            "glacier": self.subject,
            "profile": self.profile_key,
            "seed": str(self.profile.seed),
            "licence": self.source.licence,
            "code": code_hash(),
            "versions": versions(),
        }
