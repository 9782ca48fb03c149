"""The readers and the settings of GDAL with which stackstac reads assets."""

from dataclasses import replace
from typing import Any

import rasterio
import stackstac
from rasterio.enums import Resampling
from rasterio.windows import Window
from stackstac.raster_spec import RasterSpec
from stackstac.rio_env import LayeredEnv
from stackstac.rio_reader import AutoParallelRioReader

from gdiv.base.files import redacted
from gdiv.scenes.files.connections import holding_connection
from gdiv.scenes.files.rasters import (
    LOCAL_OPTIONS,
    REMOTE_OPTIONS,
    exact_warp,
    forgetting_damage,
    open_raster,
)
from gdiv.scenes.files.signing import sign_link

#: Settings of GDAL while a file is read.
GDAL_ENVIRONMENT = stackstac.DEFAULT_GDAL_ENV.updated(
    # Setting an option of AWS also makes GDAL forget that a file could not be opened, without which
    # no attempt could be repeated.
    always=dict(REMOTE_OPTIONS, AWS_REQUEST_PAYER="requester"),
    # A further cache would request twice the bytes of a header.
    open={"VSI_CACHE": False},
    # Without settings of its own, this step enters the previous environment twice, which leaves the
    # endpoint of one bucket in the thread for the next.
    open_vrt={"VSI_CACHE": True},
)


class GuardedReader(AutoParallelRioReader):
    """Reader of `DRIVERS` only, with exact resampling, whose errors contain no secrets."""

    url: str
    spec: RasterSpec
    gdal_env: LayeredEnv

    def read(self, window: Window, **kwargs: Any) -> Any:
        """Read a window, once the bucket allows another connection."""
        options = self.gdal_env.always.options
        with (
            rasterio.Env(**options),
            forgetting_damage(self._link()),
            holding_connection(self.url, options),
        ):
            return super().read(window, **kwargs)

    def _link(self) -> str:
        return self.url

    def _open(self) -> Any:
        if "://" not in self.url:
            self.gdal_env = self.gdal_env.updated(always=LOCAL_OPTIONS, open=LOCAL_OPTIONS)
        try:
            with self.gdal_env.open, open_raster(self.url) as opened:
                if self.resampling != Resampling.nearest:
                    spec: RasterSpec = replace(self.spec)
                    spec.vrt_params = spec.vrt_params | exact_warp(opened)
                    self.spec = spec
            return super()._open()
        except Exception as error:
            raise RuntimeError(f"Error opening its file: {redacted(str(error))}") from None


class SigningReader(GuardedReader):
    """Reader that signs a link when its file is opened.

    Graphs and stores therefore never contain signatures, and signatures do not expire before use.
    """

    def _link(self) -> str:
        return sign_link(self.url)

    def _open(self) -> Any:
        unsigned = self.url
        self.url = sign_link(unsigned)
        try:
            return super()._open()
        finally:
            self.url = unsigned
