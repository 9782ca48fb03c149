"""The catalog: glaciers, sources of scenes, and profiles of the study."""

from gdiv.catalog.glacier import (
    Branch,
    CatalogError,
    Front,
    Glacier,
    Pairing,
    Season,
    Stake,
    TwinConditions,
    TwinDescription,
    Years,
)
from gdiv.catalog.loading import (
    CATALOG_FILE,
    OWN_CATALOG,
    built_in_catalog,
    load_catalog,
    own_catalog,
    services_of,
)
from gdiv.catalog.models import (
    REQUIRED_MATCHERS,
    Bucket,
    Catalog,
    Chain,
    ItsLive,
    Profile,
    Services,
    Source,
)

__all__ = [
    "CATALOG_FILE",
    "OWN_CATALOG",
    "REQUIRED_MATCHERS",
    "Branch",
    "Bucket",
    "Catalog",
    "CatalogError",
    "Chain",
    "Front",
    "Glacier",
    "ItsLive",
    "Pairing",
    "Profile",
    "Season",
    "Services",
    "Source",
    "Stake",
    "TwinConditions",
    "TwinDescription",
    "Years",
    "built_in_catalog",
    "load_catalog",
    "own_catalog",
    "services_of",
]
