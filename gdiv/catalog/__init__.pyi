from .glacier import (
    Branch as Branch,
    CatalogError as CatalogError,
    Glacier as Glacier,
    Pairing as Pairing,
    Season as Season,
    Stake as Stake,
    TwinConditions as TwinConditions,
    TwinDescription as TwinDescription,
    Years as Years,
)
from .loading import (
    CATALOG_FILE as CATALOG_FILE,
    OWN_CATALOG as OWN_CATALOG,
    built_in_catalog as built_in_catalog,
    load_catalog as load_catalog,
    own_catalog as own_catalog,
    services_of as services_of,
)
from .models import (
    Bucket as Bucket,
    Catalog as Catalog,
    Chain as Chain,
    Inventory as Inventory,
    ItsLive as ItsLive,
    Profile as Profile,
    Services as Services,
    Source as Source,
)
from .retired import read_stored_chain as read_stored_chain
