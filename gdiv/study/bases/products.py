"""The velocity products of a study, from its pairs and from its stack."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import geopandas as gpd
import pandas as pd
import xarray as xr

from gdiv.base.errors import StudyError
from gdiv.study.bases.figures import StudyFigures
from gdiv.study.claims import read_claims
from gdiv.study.published import JOINT
from gdiv.study.stored.outputs import CHECKSUMS, REPORT, Context
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.workspace import (
    log_access,
    wait_for_earlier,
)
from gdiv.study.summary import describe_stakes
from gdiv.validation.stakes import compare_with_stakes
from gdiv.velocity import products
from gdiv.velocity.export import (
    PRODUCT_FILES,
    STORE,
    write_geotiffs,
    write_points,
    write_product,
    write_zarr,
)
from gdiv.velocity.filters import against_slope, match_error
from gdiv.velocity.flags import PAIR_DOUBTS, flag_pixels, has_flag
from gdiv.velocity.joint.contradiction import flag_contradicted

#: Files of a product that hold its years.
OF_YEARS = ("annual.zarr", "annual/*/*.tif")
#: Displacement of the training seasons by matcher.
OTHER_SEASONS = {"horn-schunck": "labels", "dis": "displacement-second-season"}


class StudyProducts(StudyFigures):
    """Making and writing of products."""

    def further_pairs(self) -> pd.DataFrame:
        """Pairs of the years that are measured beside that of the validation pairs."""
        years = self.glacier.years
        further = [period for period in years.periods if period != years.validation]
        if not further:
            return pd.DataFrame()
        pairs = self.open("pairs")
        names = [name for name, period in years.sets.items() if period in further]
        return pairs[pairs.set.isin(names)].reset_index(drop=True)

    def all_pairs(self, matcher: str) -> xr.Dataset:
        """Open the displacement of all pairs of a matcher, from all matched seasons.

        Parameters
        ----------
        matcher : str
            Name of the matcher. Horn-Schunck and DIS match the training seasons as well.

        Returns
        -------
        xarray.Dataset
            ``u``, ``v`` (pixel), ``quality``, ``sigma_u``, ``sigma_v`` and ``match_error`` of each
            pair, lazy.
        """
        years = self.glacier.years
        names = [f"displacement-{matcher}"]
        covered = [years.validation]
        if len(self.further_pairs()) and self.path(f"further-{matcher}").exists():
            names.insert(0, f"further-{matcher}")
            covered = years.periods
        if matcher in OTHER_SEASONS and years.train not in covered:
            names.insert(0, OTHER_SEASONS[matcher])
        layers = ["u", "v", "quality", "sigma_u", "sigma_v"]
        stored = [self.open(name) for name in names]
        parts = [each[layers].assign(match_error=match_error(each)) for each in stored]
        parts = [part.drop_vars(PAIR_DOUBTS, errors="ignore") for part in parts]  # not in old runs
        return xr.concat(parts, "pair", combine_attrs="override")

    def _pairs_of(self, year: int | None) -> pd.DataFrame:
        pairs = self.open("pairs")
        years = self.glacier.years
        if year in (None, years.validation[-1]):
            return pairs[pairs.set == "validation"]
        names = [
            name for name, each in years.sets.items() if each in years.periods and each[-1] == year
        ]
        chosen = pairs[pairs.set.isin(names)]
        if chosen.empty:
            raise StudyError(
                f"the study has no velocity that ends in {year}; add its seasons to years.annual "
                f"in the catalog, and check their pairs in notebook 02"
            )
        return chosen

    def product(self, matcher: str, year: int | None = None) -> xr.Dataset:
        """Make the velocity product of a matcher from its mosaic.

        Parameters
        ----------
        matcher : str
            Name of the matcher.
        year : int, optional
            Later season of one of the measured years; by default that of the validation pairs.

        Returns
        -------
        xarray.Dataset
            Velocity, errors and flags on ice and stable ground.
        """
        if self.path(f"mosaic-{matcher}").exists():  # a stale one would get the dates of new pairs
            self._lineage.use(self.folder, self.path(f"mosaic-{matcher}"), is_strict=True)
        masks = self.open("masks").load()
        pairs = self._pairs_of(year)
        if year in (None, self.glacier.years.validation[-1]):
            mosaic = self.open(f"mosaic-{matcher}")
        else:
            annual = self.open(f"annual-{matcher}")
            mosaic = annual.sel(year=year).drop_vars(["year", "start", "end"])
        mosaic = mosaic.drop_vars(["spatial_ref", "mapping"], errors="ignore").load()
        measured = masks.glacier | masks.stable
        for name in list(mosaic):  # one by one, because a large mosaic takes a gigabyte
            mosaic[name] = mosaic[name].where(measured)
        elevation = self.elevation_on(self.grid)
        uphill = None
        if elevation is not None:
            uphill = against_slope(mosaic, elevation, self.grid.resolution.x)
        still = has_flag(mosaic.get("flags", masks.glacier * 0), "stationary")
        mosaic["flags"] = flag_pixels(mosaic, masks.glacier, uphill, stationary=still)
        if self.path(labels := f"mosaic-{JOINT[0]}").exists():  # earlier releases made none
            mosaic = flag_contradicted(mosaic, self.open(labels))
        dates = pairs.reference_date.min(), pairs.secondary_date.max()
        title = f"Surface velocity: {self.subject}"
        provenance = self.product_provenance(matcher, year)
        return products.velocity_product(mosaic, self.glacier.crs, title, provenance, dates)

    def product_provenance(self, matcher: str, year: int | None = None) -> dict[str, str]:
        """Describe the provenance, the scenes and the method of a product.

        Parameters
        ----------
        matcher : str
            Name of the matcher.
        year : int, optional
            As in `product`.

        Returns
        -------
        dict of str to str
            Global attributes of the product.
        """
        matched = self.open(f"displacement-{matcher}")
        scenes = self.open("scenes")
        used = products.scene_provenance(scenes, self._pairs_of(year), matched)
        log_access("read", "claims/stakes.")
        wait_for_earlier()
        verdict = " ".join(describe_stakes(read_claims(self.folder), matcher))
        return self.provenance() | used | ({"validation": verdict} if verdict else {})

    @contextmanager
    def _publishing(self, folder: Path, *patterns: str) -> Iterator[list[Path]]:
        """Keep the files that a block may replace, and record those that it lists as written."""

        def name_of(path: Path) -> str:
            return path.relative_to(self.folder).as_posix()

        written: list[Path] = []
        with self._replacing([name_of(path) for each in patterns for path in folder.glob(each)]):
            yield written
            for path in written:
                self._note_written(name_of(path))

    def publish(
        self,
        product: xr.Dataset,
        pairs: xr.Dataset,
        stakes: pd.DataFrame,
        profile: gpd.GeoDataFrame | None,
        packed: bool = False,
    ) -> None:
        """Write a velocity product: Zarr, one GeoTIFF per variable, a STAC item, and a GeoPackage.

        Parameters
        ----------
        product : xarray.Dataset
            Velocity product, from `gdiv.study.study.Study.product`.
        pairs : xarray.Dataset
            Velocity of each pair, from `gdiv.velocity.products.pair_cube`.
        stakes : pandas.DataFrame
            Measured and estimated speed at the stakes.
        profile : geopandas.GeoDataFrame or None
            Speed along the centreline.
        packed : bool, optional
            Store velocities as 16-bit integers with a scale, which takes half the space.
        """
        folder = self.folder / "products"
        identifier = f"{self._identifier}-{product.attrs['matcher']}"
        surveyed = self.stakes(self.glacier.years.validation[-1])
        points = folder / "stakes-and-profile.gpkg"
        with self._publishing(folder, *PRODUCT_FILES, "pairs.zarr", points.name) as written:
            written += write_product(product, folder, identifier, packed)
            written.append(write_zarr(pairs, folder / "pairs.zarr", packed))
            written += filter(None, [write_points(stakes, surveyed, profile, points, self.marks)])
        names = [f"products/{path.name}" for path in written]
        print("published " + ", ".join(names))

    def publish_years(self, matcher: str, packed: bool = False) -> None:
        """Write the product of every year, if the study measures more than one.

        ``products/annual.zarr`` has the dimension ``year``. The GeoTIFFs of each year are in a
        folder such as ``products/annual/2017``, named after the later season.

        Parameters
        ----------
        matcher : str
            Name of the matcher.
        packed : bool, optional
            As in `publish`.
        """
        if self.further_pairs().empty:
            return
        annual = self.open(f"annual-{matcher}")
        folder = self.folder / "products"
        layers = {year: self.product(matcher, year) for year in annual.year.values.tolist()}
        stack = xr.concat(layers.values(), annual.year.variable, combine_attrs="drop_conflicts")
        dates = {name: ("year", annual[name].values) for name in ("start", "end")}
        with self._publishing(folder, *OF_YEARS) as written:
            for year, layer in layers.items():
                written += write_geotiffs(layer, folder / "annual" / str(year))
            written.append(write_zarr(stack.assign_coords(dates), folder / "annual.zarr", packed))
        print(f"published products/annual.zarr and products/annual/, {len(layers)} years")

    def publish_stack(self, product: xr.Dataset) -> None:
        """Write the stack to ``products/stack``, in the forms of `publish` and as a report.

        Parameters
        ----------
        product : xarray.Dataset
            From `gdiv.study.annual.stack_product`.
        """
        from gdiv.study.job import JOINED, Solved, remove_checkpoints, write_stack  # loads Numba
        from gdiv.velocity.stack.checkpoints import CHECKPOINTS
        from gdiv.velocity.stack.large.tiled import StoredMap
        from gdiv.velocity.stack.product import annual_velocity

        surveys = compare_with_stakes(annual_velocity(product), self.stakes(), crs=self.glacier.crs)
        stakes = None if surveys.empty else surveys
        folder = self.folder / "products" / "stack"
        folder.mkdir(parents=True, exist_ok=True)
        stable = self.open("masks").stable.load()
        if product.chunks:  # it exceeds the memory, so it is read tile by tile
            store = self.folder / CHECKPOINTS / JOINED / STORE
            store.parent.mkdir(parents=True, exist_ok=True)
            write_zarr(product.drop_encoding(), store)
            solved = Solved.of_store(StoredMap(store), stable.values)
        else:
            solved = Solved.of(product, stable)
        image = self.background()[:: solved.step, :: solved.step]
        context = Context(self.subject, image, stakes=stakes)
        with self._publishing(folder, "*") as written:  # which keeps what is overwritten
            replaced = Replaced(folder, overwrite=True)
            names = write_stack(solved, context, replaced, f"{self._identifier}-stack")
            written += [folder / name for name in (*names, CHECKSUMS)]
        if solved.stored:
            remove_checkpoints(self.folder)
        print(f"published products/stack/: velocity.zarr, GeoTIFFs, item.json and {REPORT}")
