"""Find a band by its number or by any usual name, in descriptions, variables and file names."""

import re
from collections.abc import Sequence

__all__ = ["NEAR_INFRARED", "band_names", "find_band", "has_name", "landsat_scaling", "list_bands"]

#: Names of the near-infrared band, in the descriptions of the bands of a file and in file names.
NEAR_INFRARED = ("nir", "nir08", "nir1", "b08", "b8", "b8a", "near infrared", "near-infrared")
#: Common names of bands, and other words for them.
COLOURS = ("blue", "green", "red", "nir", "swir1", "swir2", "pan")
SYNONYMS = {
    "nir": ("nir08", "nir1", "near_infrared"),
    "swir1": ("swir16",),
    "swir2": ("swir22",),
    "pan": ("panchromatic",),
}
#: Bands of each sensor in the order of `COLOURS`, by a pattern of the names of its files or bands.
#: The last row is Sentinel-2, which is assumed for all other names.
SENSORS = {
    r"_(l[cot]0?[89](\d{13}\w+)?|l[89]|landsat_?[89]|l30|sr_b6|st_b10)_": "b2 b3 b4 b5 b6 b7 b8",
    r"_(l[et]0?[457](\d{13}\w+)?|l[457]|landsat_?[457]|st_b6|b6_vcid)_": "b1 b2 b3 b4 b5 b7 b8",
    r"_sr_b5_sr_b7_": "b1 b2 b3 b4 b5 b7 -",
    r"_lm0?[45](\d{13}\w+)?_": "- b1 b2 b4 - - -",
    r"_lm0?[123](\d{13}\w+)?_": "- b4 b5 b7 - - -",
    r"_(ast|aster|b3n)_": "- b1 b2 b3n b4 b6 -",
    r"": "b2 b3 b4 b8 b11 b12 -",
}
#: Scale and offset of the 16-bit numbers of Landsat Collection 2 at Level 2 and at Level 1 (USGS).
LANDSAT_SCALING = {r"_sr_b\d_": (2.75e-5, -0.2), r"_l[co]0[89]_l1": (2e-5, -0.1)}
#: Numbered band in any spelling, such as ``B04`` or ``band_4``, after `_words`.
NUMBERED = re.compile(r"(?<=_)b(?:and_?)?0*(\d{1,2}[an]?)(?=_)")


def band_names(band: str, context: str = "") -> list[str]:
    """List the names that a band may have, in order of preference.

    Parameters
    ----------
    band : str
        Number or name of a band; near infrared if empty.
    context : str, optional
        Name of the file and descriptions of its bands, which identify the sensor.

    Returns
    -------
    list of str
        Names in lower case.

    Examples
    --------
    >>> band_names("red", "LT05_L2SP_195028"), band_names("B04", "LC08_L2SP_195028")
    (['red', 'b3'], ['b4', 'red'])
    """
    name = _words(f"b{band}" if band.isdecimal() else band or "nir").strip("_")
    name = re.sub(r"^sr_(?=b\d)", "", name)
    known = _words(context)
    numbers = next(row for pattern, row in SENSORS.items() if re.search(pattern, known)).split()
    for colour, number in zip(COLOURS, numbers, strict=True):
        names = [colour, *SYNONYMS.get(colour, ()), *([] if number == "-" else [number])]
        if name in names:
            # Without near infrared, Landsat's panchromatic B8 is the next best band.
            others = ["b8", "b8a"] if not band else ["b8a"] if name == "nir" else []
            return list(dict.fromkeys([name, *names, *others]))
    return [name]


def has_name(text: str, name: str) -> bool:
    """Check whether a text contains the name of a band between separators.

    Parameters
    ----------
    text : str
        Name of a file, or description of a band.
    name : str
        Name from `band_names`.

    Returns
    -------
    bool
        True if it does.

    Examples
    --------
    >>> has_name("T32TLR_B04_10m", "b4"), has_name("red edge", "red")
    (True, False)
    """
    return re.search(rf"_{re.escape(name)}_(?!edge_)", _words(text)) is not None


def find_band(descriptions: Sequence[str | None], band: str = "", file: str = "") -> int | None:
    """Find a band of a file.

    Parameters
    ----------
    descriptions : sequence of str or None
        Description of each band.
    band : str, optional
        Number from 1, description, or another usual name; by default near infrared.
    file : str, optional
        Name of the file, which may identify the sensor.

    Returns
    -------
    int or None
        Number of the band, from 1; None if the file has no such band.

    Examples
    --------
    >>> find_band(["blue", "green", "red", "B08 (842 nm)"])
    4
    >>> find_band(["SR_B3", "SR_B4", "SR_B5"], "red", "LC08_195028_20200803.tif")
    2
    """
    texts = [(description or "").strip().lower() for description in descriptions]
    if band.isdecimal():
        return int(band) if 1 <= int(band) <= len(texts) else None
    if band and band.lower() in texts:
        return texts.index(band.lower()) + 1
    names = band_names(band, " ".join([file, *texts]))
    found = (n for name in names for n, text in enumerate(texts, 1) if has_name(text, name))
    return next(found, None)


def landsat_scaling(text: str) -> tuple[float, float] | None:
    """Look up the scale and offset of a 16-bit band of Landsat, which its file does not state.

    Parameters
    ----------
    text : str
        Name of the file and description of the band.

    Returns
    -------
    tuple of float or None
        Scale and offset; None for other sensors.
    """
    found = (each for name, each in LANDSAT_SCALING.items() if re.search(name, _words(text)))
    return next(found, None)


def _words(text: str) -> str:
    """Words of a text in lower case between underscores, with one spelling of numbered bands."""
    return NUMBERED.sub(r"b\1", re.sub(r"[\W_]+", "_", f"_{text.lower()}_"))


def list_bands(descriptions: Sequence[str | None]) -> str:
    """Format the numbers and descriptions of the bands of a file.

    Parameters
    ----------
    descriptions : sequence of str or None
        Description of each band.

    Returns
    -------
    str
        The bands, separated by commas.

    Examples
    --------
    >>> list_bands(["blue", None])
    '1 blue, 2'
    """
    return ", ".join(f"{n} {text or ''}".strip() for n, text in enumerate(descriptions, 1))
