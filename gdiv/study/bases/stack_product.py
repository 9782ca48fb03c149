"""The writing of a study's velocity products."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pandas as pd
import xarray as xr

from gdiv.base.safe_writing import remove
from gdiv.checks.stake_comparison import compare_with_surveys
from gdiv.maps.export import STORE, write_zarr
from gdiv.study.bases.figures import StudyFigures
from gdiv.study.stored.output_folder import CHECKSUMS
from gdiv.study.stored.outputs import REPORT, Context
from gdiv.study.stored.replaced import Replaced


class StudyProducts(StudyFigures):
    """Writing of products."""

    def further_pairs(self) -> pd.DataFrame:
        """Pairs of the years that are measured beside that of the validation pairs."""
        years = self.glacier.years
        further = [period for period in years.periods if period != years.validation]
        if not further:
            return pd.DataFrame()
        pairs = self.open("pairs")
        names = [name for name, period in years.sets.items() if period in further]
        return pairs[pairs.set.isin(names)].reset_index(drop=True)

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

    def publish_stack(self, product: xr.Dataset) -> None:
        """Write the stack to ``products/stack``, as Zarr, GeoTIFFs, a STAC item and a report.

        Parameters
        ----------
        product : xarray.Dataset
            From `gdiv.study.annual.stack_product`.
        """
        from gdiv.maps.tiled import StoredMap
        from gdiv.stack.checkpoints import CHECKPOINTS
        from gdiv.study.job import JOINED, Solved, remove_checkpoints, write_stack  # loads Numba

        surveys = compare_with_surveys(product, self.stakes(), crs=self.glacier.crs)
        stakes = None if surveys.empty else surveys
        folder = self.folder / "products" / "stack"
        folder.mkdir(parents=True, exist_ok=True)
        stable = self.open("masks").stable.load()
        if product.chunks:  # it exceeds the memory, so it is read tile by tile
            store = self.folder / CHECKPOINTS / JOINED / STORE
            remove(store)
            write_zarr(product.drop_encoding(), store)
            solved = Solved.of_store(StoredMap(store), stable.values)
        else:
            solved = Solved.of(product, stable)
        image = self.background()[:: solved.step, :: solved.step]
        context = Context(self.subject, image, stakes=stakes)
        with self._publishing(folder, "*") as written:  # which keeps what is overwritten
            replaced = Replaced(folder, overwrite=True, is_done=True)
            names = write_stack(solved, context, replaced, f"{self._identifier}-stack")
            written += [folder / name for name in (*names, CHECKSUMS)]
        if solved.stored:
            remove_checkpoints(self.folder)
        print(f"published products/stack/: velocity.zarr, GeoTIFFs, item.json and {REPORT}")
