"""Commands that only print the catalog, and so load no reader of scenes."""

import argparse

from gdiv.catalog import CATALOG_FILE, OWN_CATALOG, load_catalog, own_catalog

CATALOG_HELP = f"""\
The built-in catalog is
  {CATALOG_FILE}
To add glaciers, sources or profiles, write them to a YAML file of the same format and pass it with
--catalog FILE or the environment variable {OWN_CATALOG}; its entries are merged with the built-in
ones."""


def show_glaciers(arguments: argparse.Namespace) -> None:
    """List the glaciers."""
    for key, glacier in load_catalog().glaciers.items():
        years = ", ".join(map(str, glacier.years.seasons))
        print(
            f"{key:<15}{glacier.label}, {glacier.country}: {glacier.pairing.rule} pairs, "
            f"{glacier.speed[0]:g}-{glacier.speed[1]:g} m/yr, seasons {years}"
        )
    print("The key synthetic is the demo, which runs offline; real glaciers get real scenes.")


def show_sources(arguments: argparse.Namespace) -> None:
    """List the sources."""
    for key, source in load_catalog().sources.items():
        print(f"{key:<32}{source.label} ({source.licence})")


def show_catalogs(arguments: argparse.Namespace) -> None:
    """Check the catalogs and print their paths."""
    load_catalog()
    own = own_catalog()
    print(CATALOG_HELP)
    print(f"Your own catalog: {own}" if own else "You have not set a catalog of your own.")
