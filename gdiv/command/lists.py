"""Commands that list glaciers, matchers, sources and catalogs, and run the benchmark."""

import argparse
from collections import Counter
from pathlib import Path

from gdiv.benchmark.kinds import KINDS, BenchmarkError
from gdiv.catalog import CATALOG_FILE, OWN_CATALOG, load_catalog, own_catalog
from gdiv.files import write_json
from gdiv.flow.matchers.registry import list_matchers, matcher_label
from gdiv.wording import counted

__all__ = ["show_benchmark", "show_catalogs", "show_glaciers", "show_matchers", "show_sources"]

CATALOG_HELP = f"""\
The built-in catalog is
  {CATALOG_FILE}
To add glaciers, sources or profiles, write them to a YAML file of the same format and pass it with
--catalog FILE or the environment variable {OWN_CATALOG}; its entries are merged with the built-in
ones."""
COMPARE = "Compare each table with the one for the same cases in results/leaderboard.md."


def show_benchmark(arguments: argparse.Namespace) -> None:
    """Score matchers on the benchmark."""
    # Imported here, so that other commands start fast and write no caches before a run has its own
    # home folder.
    from gdiv.benchmark.results import format_real, format_results
    from gdiv.benchmark.running import run_benchmark

    output = Path(arguments.output)
    if arguments.output and (output.is_dir() or not output.parent.is_dir()):
        raise BenchmarkError(f"--output {output} must name a file in an existing folder")
    results = run_benchmark(
        arguments.matchers.split(","),
        arguments.split,
        [name for name in arguments.cases.split(",") if name],
        arguments.scenes or None,
        arguments.store or None,
    )
    for reason, count in Counter(results["skipped"].values()).items():
        print(f"skipped {counted(count, 'case')}: {reason}")
    groups = dict(results.get("cases", {}))
    kinds = [group for group in groups if group not in ("ice", "smooth")]
    if len(kinds) == 1:
        groups.pop("ice", None)  # it has the same cases as the other group
    for group, count in groups.items():
        title = f"{', '.join(kinds)} together" if group == "ice" else f"{group}: {KINDS[group]}"
        print(f"\n{title} ({counted(count, 'case')}, {arguments.split})")
        print(format_results(results, group))
    if groups and arguments.split == "test":
        print(f"\n{COMPARE}")
    print(format_real(results.get("real", {})))
    if arguments.output:
        write_json(output, results)
        print(f"wrote {arguments.output}")


def show_glaciers(arguments: argparse.Namespace) -> None:
    """List the glaciers."""
    for key, glacier in load_catalog().glaciers.items():
        years = ", ".join(map(str, glacier.years.validation))
        print(
            f"{key:<15}{glacier.label}, {glacier.country}: {glacier.pairing.rule} pairs, "
            f"{glacier.speed[0]:g}-{glacier.speed[1]:g} m/yr, validated on {years}"
        )


def show_matchers(arguments: argparse.Namespace) -> None:
    """List the matchers."""
    for name in list_matchers():
        print(f"{name:<15}{matcher_label(name)}")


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
