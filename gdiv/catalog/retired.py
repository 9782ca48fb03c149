"""Keys that stored catalogs and results may hold, but that no longer have an effect."""

import json
from typing import Any

from gdiv.catalog.models import Chain

#: In the tables below, a key that stands for every key, and a value that stands for every value.
ANY = "*"
#: Each table has the shape of its entry. A tuple lists the retired values of a key that stays.
OF_CHAIN = {
    "composites": ANY,
    "labels": ANY,
    "reliable_only": ANY,
    "mosaic": ANY,
    "network": ("small", "pixels", "gdiv"),
}
OF_CATALOG = {
    "glaciers": {ANY: {"twin": {"conditions": {"front": ANY}}}},
    "profiles": {ANY: {"source": ANY, "early_source": ANY, "matchers": ANY, "chain": OF_CHAIN}},
    "services": {
        "itslive": {"stac": ANY, "catalog": ANY},
        "inventory": {"attributes": ANY, "regions": ANY},
    },
}


def drop_retired(entry: Any, table: dict[str, Any]) -> list[str]:
    """Remove the retired keys of an unchecked entry in place, and return their dotted names."""
    if not isinstance(entry, dict):
        return []
    dropped = []
    for key, value in list(entry.items()):
        retired = table.get(key, table.get(ANY, ()))
        if isinstance(retired, dict):
            dropped += [f"{key}.{name}" for name in drop_retired(value, retired)]
        elif retired == ANY or value in retired:
            del entry[key]
            dropped.append(key if retired == ANY else f"{key}: {value}")
    return dropped


def read_stored_chain(text: str) -> Chain:
    """Read the chain that a stored result of any release states as JSON."""
    entry = json.loads(text)
    drop_retired(entry, OF_CHAIN)
    return Chain.model_validate(entry)
