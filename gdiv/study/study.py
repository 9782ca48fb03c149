"""A run of the study: facts, saved results and publishing in one object."""

from functools import cached_property
from typing import TYPE_CHECKING

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.imagery.elevation import shade_terrain
from gdiv.imagery.grid import grid_of_items
from gdiv.imagery.outlines import read_outline
from gdiv.imagery.pixel_checks import crs_name
from gdiv.images.arrays import Image
from gdiv.study.claims import read_claims
from gdiv.study.findings import PLACEHOLDER, fill_in_claims
from gdiv.study.journal import log_access
from gdiv.study.publishing import Publishing
from gdiv.study.stake_verdict import describe_stakes
from gdiv.study.workspace import StudyError
from gdiv.velocity import products
from gdiv.velocity.annual import combine_displacements
from gdiv.velocity.export import write_geotiffs, write_zarr
from gdiv.velocity.filters import against_slope
from gdiv.velocity.flags import flag_pixels, has_flag
from gdiv.version import __version__

if TYPE_CHECKING:
    from IPython.display import Markdown

__all__ = ["Study"]

#: Pairs, and pixels per side, from which the colour limit of speeds is estimated.
SAMPLED_PAIRS = 3
SAMPLED_SIDE = 300
#: Fraction of the ice that the colour scale covers at least; faster vectors are often outliers.
FAST_QUANTILE = 0.95


class Study(Publishing):
    """A run of the study, opened by `gdiv.open_study`.

    It combines the facts of `Facts`, the results and claims of `SavedResults`, and the figures and
    products of `Publishing`.
    """

    def __repr__(self) -> str:
        parts = [self.subject, f"profile {self.profile_key}", f"source {self.source.label}"]
        if self.path("items").exists():
            size = f"{self.grid.width} x {self.grid.height} px"
            parts[-1] += f", {size} of {abs(self.grid.resolution.x):g} m in {crs_name(self.grid)}"
        return f"{', '.join(parts)}; gdiv {__version__}, seed {self.profile.seed}"

    @cached_property
    def grid(self) -> GeoBox:
        """Grid of the study, from the items."""
        return grid_of_items(self.open("items"), self.source.image, self.glacier)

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
        return read_outline(self._outline_file(), self.glacier, grid or self.grid)

    def finding(self, text: str) -> "Markdown":
        """State a finding of this run in a notebook.

        Parameters
        ----------
        text : str
            Sentences with placeholders for claims, such as ``{labels.error:.2f}``. A sentence is
            omitted if the run lacks one of its claims.

        Returns
        -------
        IPython.display.Markdown
            The text with the values of the claims.
        """
        from IPython.display import Markdown

        for key, _ in PLACEHOLDER.findall(text):
            log_access("read", f"claims/{key}")
        return Markdown(fill_in_claims(text, read_claims(self.folder)))

    def background(self) -> Image:
        """Reflectance of the clearest scene, as a background for maps."""
        reflectance = self.open("cube").reflectance
        clearest = reflectance.notnull().sum(("y", "x")).argmax("scene")
        return reflectance.isel(scene=int(clearest)).values

    def hillshade(self) -> Image:
        """Shaded terrain as a background for maps; `background` if there is no elevation model."""
        from gdiv.twin.truth import read_truth  # loads Numba, which most commands do not need

        truth = read_truth(self.companions, self.open("masks"), ["elevation"])
        elevation = self.elevation_on(self.grid) if truth is None else truth.elevation.values
        if elevation is None:
            return self.background()
        return shade_terrain(elevation, self.grid.resolution.x)

    def speed_limit(self) -> float:
        """Upper colour limit of speeds, m/yr: that of the catalog, unless much ice is faster."""
        every = slice(None, None, max(self.grid.shape) // SAMPLED_SIDE + 1)
        labels = self.open("labels").isel(pair=slice(SAMPLED_PAIRS), y=every, x=every)
        ice = self.open("masks").glacier.isel(y=every, x=every).values
        speeds = pd.Series(combine_displacements(labels, "median").v.values[ice])
        return float(np.fmax(self.glacier.speed[1], speeds.quantile(FAST_QUANTILE)))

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
        masks = self.open("masks").load()
        pairs = self._pairs_of(year)
        if year in (None, self.glacier.years.validation[-1]):
            mosaic = self.open(f"mosaic-{matcher}")
        else:
            mosaic = (
                self.open(f"annual-{matcher}").sel(year=year).drop_vars(["year", "start", "end"])
            )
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
        verdict = " ".join(describe_stakes(read_claims(self.folder), matcher))
        return self.provenance() | used | ({"validation": verdict} if verdict else {})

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
        layers = []
        written = []
        for year in annual.year.values.tolist():
            layers.append(self.product(matcher, year))
            written += write_geotiffs(layers[-1], folder / "annual" / str(year))
        stack = xr.concat(layers, annual.year.variable, combine_attrs="drop_conflicts")
        dates = {name: ("year", annual[name].values) for name in ("start", "end")}
        written.append(write_zarr(stack.assign_coords(dates), folder / "annual.zarr", packed))
        for path in written:
            self._note_written(path.relative_to(self.folder).as_posix())
        print(f"published products/annual.zarr and products/annual/, {len(layers)} years")

    def _pairs_of(self, year: int | None) -> pd.DataFrame:
        """Pairs of the mosaic of one year."""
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
