"""Request the pixels of a remote file, with the settings of its bucket or with a signature.

A failed request raises an UnreachableError. Only a file that the server lacks, or that arrives
damaged in every attempt while the server answers, raises a DamageError.
"""

import re
import threading
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import cache
from multiprocessing.pool import ThreadPool
from typing import Any
from urllib.parse import urlparse, urlsplit

import numpy as np
import rasterio
import requests
from dask.base import compute
from odc.geo.geobox import GeoBox
from rasterio.enums import MaskFlags
from rasterio.env import get_gdal_config

from gdiv.base.errors import (
    InputError,
    SceneError,
    UnreachableError,
    redacted,
    requires,
    short_message,
)
from gdiv.catalog import Bucket, load_catalog
from gdiv.pixels.arrays import Image
from gdiv.scenes import downloads
from gdiv.scenes.load import CHUNK, File, list_voids, read_numbers
from gdiv.scenes.placing import make_grid
from gdiv.scenes.rasters import DamageError, gdal_name, gdal_options, open_raster

#: Seconds before each attempt. GDAL repeats a refused request itself, but not a cut one.
PAUSES = (0, 1, 2)

#: Bytes that GDAL reads to open a file.
HEADER = 2**14

#: GDAL's words for a missing file, and for bytes that have arrived but are no image.
MISSING = re.compile(r"response code: (404|410)|key does not exist")
DAMAGED = re.compile(r"not recognized as|TIFFReadDirectory|got [1-9]\d* bytes|decod", re.I)

#: End of the hosts whose links need a signature.
AZURE = ".blob.core.windows.net"

#: Further requests for a signature, and the seconds after which the wait for it ends. The client
#: has no time-out, and its ten attempts would take seven minutes.
TOKEN_RETRIES, PATIENCE = 4, 60.0

KEYS = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
BILLED = f"AWS bills you for the transfer: to agree, set AWS_REQUEST_PAYER=requester, {KEYS}"


def find_bucket(link: str) -> Bucket | None:
    """Look up the bucket of an ``s3://`` link in the catalog."""
    return load_catalog().buckets.get(urlsplit(link).netloc) if link.startswith("s3://") else None


def bucket_options(bucket: Bucket | None) -> dict[str, str]:
    """Choose GDAL's settings for a bucket. Only the user's AWS_REQUEST_PAYER agrees to pay."""
    # Further threads that decode JPEG 2000 would lack the settings. Any option that begins with
    # AWS makes GDAL forget that a file could not be opened, so that the attempt can be repeated.
    options = {"GDAL_NUM_THREADS": "1", "AWS_FORGET_FAILURES": "YES"}
    if bucket is None:
        return options
    options["AWS_NO_SIGN_REQUEST"] = "YES" if bucket.access == "public" else "NO"
    if bucket.region:
        options["AWS_REGION"] = bucket.region
    if bucket.connections:  # by default, one read requests its ranges in parallel
        options["GDAL_HTTP_MULTIRANGE"] = "SERIAL"
    if bucket.endpoint:
        scheme, _, host = bucket.endpoint.rstrip("/").partition("://")
        options["AWS_S3_ENDPOINT"] = host
        options["AWS_HTTPS"] = "YES" if scheme == "https" else "NO"
        options["AWS_VIRTUAL_HOSTING"] = "FALSE"
    return options


def describe_access(link: str, bucket: Bucket | None) -> str:
    """State the credentials and the consent that a file needs; empty if it needs none."""
    if not link.startswith("s3://") or (bucket and bucket.access == "public"):
        return ""
    if bucket is None:
        return (
            f"its bucket is not in the catalog: set {KEYS}, or describe its access and endpoint "
            "under buckets in your catalog"
        )
    if bucket.access == "requester-pays":
        return BILLED
    host = urlsplit(bucket.endpoint).hostname if bucket.endpoint else "AWS"
    return f"its bucket needs S3 keys of {host}: set {KEYS}"


def require_consent(buckets: Iterable[Bucket | None]) -> None:
    """Raise a SceneError if a bucket bills its reader, unless the user has agreed to that."""
    is_billed = any(bucket and bucket.access == "requester-pays" for bucket in buckets)
    if is_billed and not get_gdal_config("AWS_REQUEST_PAYER"):
        raise SceneError(f"the scenes were not read, since {BILLED}; or choose another --source")


def sign_link(link: str) -> str:
    """Sign a link of Planetary Computer just before it is read, since tokens expire."""
    address = urlparse(link)
    if not address.netloc.endswith(AZURE):
        return link
    with requires("glacier", "this source"):
        from planetary_computer import sas
        from planetary_computer.utils import parse_blob_url

    with ThreadPool(1) as pool:
        token = pool.apply_async(
            sas.get_token, parse_blob_url(address), {"retry_total": TOKEN_RETRIES}
        )
        token.wait(PATIENCE)
    try:
        return str(token.get(0).sign(link).href)
    except Exception as error:
        reason = redacted(str(error)) or f"no response within {PATIENCE:.0f} s"
        raise UnreachableError(
            f"Planetary Computer did not sign the links of the scenes: {reason}; check the "
            f"network and repeat the command, which then resumes, or choose another source"
        ) from None


def request_numbers(file: File, grid: GeoBox, chunks: Sequence[tuple[int, int]]) -> list[Image]:
    """Read some chunks of a grid, by row and column, from a remote file; in several attempts."""
    options = gdal_options(file["link"]) | bucket_options(file["bucket"])
    refusal = ""
    with _connection(file), rasterio.Env(**options):
        for pause in PAUSES:
            time.sleep(pause)
            link = sign_link(file["link"]) if file["is_signed"] else file["link"]
            try:
                return _read_chunks({**file, "link": link}, grid, chunks, options)
            except (OSError, RuntimeError, InputError) as error:
                causes = list_causes(error)

            _forget(link)
            reason, words = short_message(causes[-1]), " ".join(map(str, causes))
            if MISSING.search(words):
                raise DamageError(f"{file['id']} could not be read ({reason})")
            if downloads.is_url(link):
                refusal = _probe(link) or refusal
            elif not (DAMAGED.search(words) or isinstance(causes[0], InputError)):
                refusal = reason

    if not refusal:
        raise DamageError(f"{file['id']} could not be read ({reason})")
    remedy = describe_access(file["link"], file["bucket"]) or "check the network"
    raise UnreachableError(
        f"{file['id']} could not be read ({refusal}); {remedy}, and repeat the command, which then "
        "resumes"
    )


def _read_chunks(
    file: File, grid: GeoBox, chunks: Sequence[tuple[int, int]], options: Mapping[str, str]
) -> list[Image]:
    with open_raster(file["link"]) as header:  # which refuses formats that name other files
        stored = make_grid(header.shape, header.crs, header.transform, "its file")
        void = list_voids(file)[0]
        is_plain = (
            header.dtypes[0].startswith("uint")
            and header.nodata in (None, void)
            and MaskFlags.per_dataset not in header.mask_flag_enums[0]
        )
    file = {**file, "grid": stored}
    if is_plain and np.isnan(file["nodata"]):  # GDAL then need not derive a mask
        file |= {"void": void, "nodata": void}

    lazy = read_numbers([file], grid, CHUNK, options).to_delayed(optimize_graph=False)[0]
    parts = compute(*(lazy[chunk] for chunk in chunks), scheduler="synchronous")
    return [part[0] for part in parts]


def list_causes(error: BaseException) -> list[BaseException]:
    """List an error of stackstac and its causes; a lack of memory is raised again."""
    causes = [error]
    while cause := causes[-1].__cause__:
        if "Memory" in type(cause).__name__:  # of NumPy or of GDAL
            raise MemoryError from None
        causes.append(cause)
    return causes


def _probe(url: str) -> str:
    """Give the reason why a server sends no pixels of a file; empty if it answers for the file.

    GDAL reports a refused request for pixels in the same words as a file that ends too early.
    """
    after_header = {"Range": f"bytes={HEADER}-{2 * HEADER}"}
    try:
        response = requests.get(url, headers=after_header, stream=True, timeout=downloads.TIMEOUT)
    except requests.RequestException as error:
        return short_message(error)
    response.close()
    if response.status_code in (*downloads.MISSING, requests.codes.range_not_satisfiable):
        return ""
    if not response.ok:
        return f"HTTP {response.status_code}"
    is_page = response.headers.get("Content-Type", "").startswith("text/html")
    return "the response is a web page" if is_page else ""


def _forget(link: str) -> None:
    """Make GDAL drop its copy of a file, which may hold a cut response, by closing the file."""
    once = {"GDAL_HTTP_MAX_RETRY": "0", "GDAL_HTTP_TIMEOUT": "5"}
    with suppress(OSError), rasterio.Env(CPL_VSIL_CURL_NON_CACHED="/vsi", **once):
        rasterio.open(gdal_name(link), driver="GTiff").close()


def _connection(file: File) -> AbstractContextManager[Any]:
    """Wait until the account of a bucket allows this process another request."""
    bucket = file["bucket"]
    if not (bucket and bucket.connections):
        return nullcontext()
    return _slots(urlsplit(file["link"]).netloc, bucket.connections)


@cache
def _slots(_bucket: str, connections: int) -> threading.Semaphore:
    return threading.Semaphore(connections)
