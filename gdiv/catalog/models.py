"""The whole catalog: its glaciers, and its sources of scenes, services and profiles."""

import difflib
from typing import Annotated, Any, Literal, Self
from urllib.parse import urlsplit

from pydantic import Field, PositiveFloat, PositiveInt, model_validator

from gdiv.base.formats import FORMAT
from gdiv.catalog.glacier import CatalogError, Entry, Glacier, Year

_Url = Annotated[str, Field(pattern=r"^https?://")]
#: Names of the local machine.
LOOPBACK = ("localhost", "127.0.0.1", "::1", "0.0.0.0")

#: Key of a glacier, also used as the name of a folder.
Key = Annotated[str, Field(pattern=r"^[\w][\w-]*$")]


class Bucket(Entry):
    """Access to the files of an S3 bucket."""

    access: Literal["public", "keys", "requester-pays"] = Field(
        description="public: requests are not signed; keys: they are signed with the user's keys; "
        "requester-pays: the user also pays for the transfer"
    )
    region: str | None = Field(None, description="region of AWS")
    endpoint: _Url | None = Field(None, description="address of the store, if it is not AWS")
    connections: PositiveInt | None = Field(
        None, description="largest number of scenes' files that a process reads at the same time"
    )


class ItsLive(Entry):
    """Address of the mosaics of ITS_LIVE."""

    mosaic: _Url | None = Field(
        None, description="GeoTIFF of the mean speed; {region} is the number of a region of the RGI"
    )
    mosaic_period: str = Field("", description="years of that mosaic, as text")


class Inventory(Entry):
    """Addresses at which a glacier is looked up by its name, identifier or position."""

    glaciers: list[str] = Field(
        [], description="GeoParquet files or URLs of RGI 7, read by parts; the first that exists"
    )
    names: str | None = Field(None, description="Parquet table of only their names, to save time")
    gazetteer: _Url | None = Field(
        None, description="search of a Photon server, for names that the inventory lacks"
    )
    countries: str | None = Field(None, description="polygons with their country in ADMIN")
    aliases: dict[str, str] = Field({}, description="RGI 6 or 7 identifiers of further names")


class Services(Entry):
    """Addresses of outlines, published velocities and elevation; null switches one off."""

    outlines: list[_Url] | None = Field(
        None,
        description="folders with the regional files of the Randolph Glacier Inventory 6, tried "
        "in turn for any outline in one of the built-in folders",
    )
    inventory: Inventory | None = Field(None, description="inventory of `gdiv glacier`")
    scenes: list[str] | None = Field(
        None,
        description="keys in sources; a glacier without a source gets the first that holds its "
        "years and, if it is given by name, shows its place",
    )
    itslive: ItsLive | None = Field(None, description="ITS_LIVE, with which results are compared")
    elevation: str | None = Field(
        None, description="elevation model of glaciers without dem: a GeoTIFF or a STAC collection"
    )


class Source(Entry):
    """Archive of scenes, and the meaning of its digital numbers."""

    label: str = Field(description="name of the source")
    kind: Literal["twin", "stac", "file"] = Field(
        description="twin: rendered; stac: STAC API; file: ItemCollection"
    )
    url: _Url | None = Field(None, description="landing page of the STAC API")
    path: str | None = Field(None, description="ItemCollection file")
    collection: str = Field(description="identifier of the collection")
    image: str = Field(description="asset that is matched (near infrared)")
    colour: dict[Literal["red", "green", "blue"], str] = Field(
        {}, description="assets of a true-colour image"
    )
    mask: str | None = Field(None, description="asset with the class of each pixel")
    mask_kind: Literal["scl", "qa_pixel", "fmask", "udm2"] = Field(
        "scl",
        description="classes of the mask; scl: Sentinel-2 scene classification; qa_pixel: bits of "
        "Landsat Collection 2; fmask: bits of HLS; udm2: clear band of Planet's mask",
    )
    scale: PositiveFloat = Field(0.0001, description="reflectance per digital number")
    offset: Literal["flag", "baseline", "raster"] | float = Field(
        "flag",
        description="reflectance to add after scaling: a number, or a rule; flag: 0 if "
        "earthsearch:boa_offset_applied is true, else as baseline; baseline: -0.1 from processing "
        "baseline 04.00 on; raster: offset in raster:bands of the asset unless that flag is "
        "true, else as baseline",
    )
    nodata: int = Field(0, description="digital number of pixels without data")
    signing: Literal["none", "planetary-computer"] = Field(
        "none", description="service that signs the URLs of assets"
    )
    aligned: bool = Field(
        False,
        description="whether the scenes are already co-registered, so that pairs without stable "
        "ground are used without a correction",
    )
    licence: str = Field(description="licence of the scenes")
    first_year: Year | None = Field(None, description="first season year that the archive holds")
    fill_from: str | None = Field(
        None,
        description="collection of the same service, with the same assets, that fills the seasons "
        "of which collection lacks most days",
    )
    relink: dict[str, str] = Field(
        {}, description="beginnings of links that the service states wrongly, and the right ones"
    )

    @property
    def is_remote(self) -> bool:
        """True for a STAC API on another machine."""
        return self.kind == "stac" and urlsplit(str(self.url)).hostname not in LOOPBACK

    @model_validator(mode="after")
    def _check_url(self) -> Self:
        if self.kind == "stac" and not self.url:
            raise ValueError("kind stac needs url: the landing page of the STAC API")
        return self


class Chain(Entry):
    """Steps of the paper's method, each of which can be exchanged."""

    min_texture: Annotated[float, Field(ge=0, le=1)] = Field(
        0.8,
        description="least correlation of the ice in a pair after a quick match, "
        "relative to the best pair; 0 keeps all pairs",
    )
    filter: Literal["sobel", "sobel-magnitude", "none"] = Field(
        "sobel",
        description="sobel: sum of the Sobel derivatives along x and y; sobel-magnitude: length of "
        "their vector; none: brightness. The paper does not state how it combines the two",
    )
    mask: Literal["before", "zeros", "after"] = Field(
        "before",
        description="pixels outside the glacier; before: no data before matching; zeros: zero "
        "before matching; after: matched too",
    )
    registration: bool = Field(
        False, description="subtract the shift of each pair that was measured on stable ground"
    )
    split: Literal["random", "space", "date"] = Field(
        "random",
        description="division of the tiles into training, validation and test; random gives the "
        "paper's counts, space shares no pixel and date no scene between the sets",
    )
    rotations: bool = Field(True, description="rotate tiles by quarter turns, and mirror them")
    shifts: Annotated[int, Field(ge=0, le=16)] = Field(
        0,
        description="largest random shift of a training tile's second image, pixels; it keeps a "
        "network from remembering its glacier. The paper has none",
    )
    network: Literal["narrow", "paper"] = Field(
        "narrow",
        description="preset of the RAFT that is trained from random weights; paper has the "
        "original size, and narrow learns in minutes on a CPU",
    )
    refinements: PositiveInt | None = Field(
        None, description="updates of the flow by the network; by default those of its preset"
    )


class Profile(Entry):
    """Extent of a study: its scenes and pairs, and the length of the training."""

    label: str = Field(description="name of the profile")
    brief_by_name: bool = Field(
        False,
        description="whether the paper's recipe is only a short comparison, of four pairs and 200 "
        "steps, on a glacier outside the catalog",
    )
    usable_scenes: Annotated[list[PositiveInt], Field(min_length=1)] = Field(
        description="number of clear scenes that the twin renders in each season year"
    )
    pairing: Literal["glacier", "paper"] = Field(
        "glacier",
        description="glacier: the pairing rule of the glacier; paper: every pair of two seasons",
    )
    max_pairs: PositiveInt | None = Field(
        None,
        description="maximum number of pairs per set (training, validation); null for no limit",
    )
    tile: Annotated[int, Field(ge=64, le=1024, multiple_of=8)] = Field(
        256, description="side of a training tile, pixels"
    )
    train_steps: PositiveInt = Field(description="steps of the training on labels")
    joint_steps: PositiveInt | None = Field(
        None, description="steps of the joint RAFT; by default half of train_steps, at most 2000"
    )
    batch: PositiveInt = Field(4, description="samples per step of the training")
    seed: Annotated[int, Field(ge=0, lt=2**63)] = Field(0, description="seed of all random numbers")
    chain: Chain = Field(
        default_factory=Chain.model_construct,
        description="steps of the paper's method; its band is the image of the source",
    )

    @property
    def steps_of_joint(self) -> int:
        """Training steps of the joint RAFT."""
        return self.joint_steps or min(max(self.train_steps // 2, 1), 2000)


class Catalog(Entry):
    """Content of a catalog file."""

    glaciers: Annotated[dict[Key, Glacier], Field(min_length=1)] = Field(
        description="glaciers by key"
    )
    sources: Annotated[dict[str, Source], Field(min_length=1)] = Field(
        description="sources of scenes by key"
    )
    profiles: Annotated[dict[str, Profile], Field(min_length=1)] = Field(
        description="profiles of the study by key"
    )
    services: Services = Field(
        default_factory=Services.model_construct, description="addresses of other data"
    )
    buckets: dict[str, Bucket] = Field({}, description="S3 buckets of scenes and elevation by name")
    gdiv_format: int = Field(FORMAT, description="version of the format of this file; optional")

    def __repr_args__(self) -> list[tuple[str, Any]]:
        """Keys of the entries, which take several pages."""
        return [(name, list(getattr(self, name))) for name in ("glaciers", "sources", "profiles")]

    def pick(self, kind: Literal["glaciers", "sources", "profiles"], name: str) -> Any:
        """Select an entry by its key, or raise a `CatalogError` that lists the keys."""
        entries = getattr(self, kind)
        if name not in entries:
            similar = difflib.get_close_matches(name, entries, n=1)
            hint = f" Did you mean {similar[0]!r}?" if similar else ""
            raise CatalogError(
                f"no {kind.removesuffix('s')} {name!r} in the catalog; "
                f"choose from: {', '.join(entries)}.{hint}"
            )
        return entries[name]
