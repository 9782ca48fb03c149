"""Catalogs and results of earlier releases open, and a note names their keys without effect."""

import json

import pytest
from pydantic import ValidationError

from gdiv.catalog import CatalogError, Chain, load_catalog, read_stored_chain
from gdiv.command import main

STORED = """
gdiv_format: 2
profiles:
  own:
    label: own
    source: twin
    usable_scenes: [4]
    train_steps: 600
    matchers: [horn-schunck, raft, dis]
    chain:
      {composites: true, labels: robust, reliable_only: true, mosaic: median, network: pixels,
       filter: none}
  large:
    {label: large, early_source: twin, usable_scenes: [4], train_steps: 9,
     chain: {network: paper}}
services:
  itslive: {stac: "http://127.0.0.1/stac", catalog: "http://127.0.0.1/cubes", mosaic_period: "2014"}
"""
RETIRED = [
    "profiles.own.source",
    "profiles.own.matchers",
    "profiles.own.chain.composites",
    "profiles.own.chain.labels",
    "profiles.own.chain.reliable_only",
    "profiles.own.chain.mosaic",
    "profiles.own.chain.network: pixels",
    "profiles.large.early_source",
    "services.itslive.stac",
    "services.itslive.catalog",
]


def test_a_stored_catalog_opens_with_one_note_that_names_each_retired_key(use_catalog):
    use_catalog(STORED)
    with pytest.warns(UserWarning, match="no longer have an effect") as notes:
        catalog = load_catalog()
        assert main(["glaciers"]) == 0
    (note,) = notes
    assert str(note.message).partition("remove ")[2].split(", ") == RETIRED
    assert catalog.profiles["own"].chain == Chain(filter="none", network="narrow")
    assert catalog.profiles["large"].chain.network == "paper"
    assert catalog.services.itslive.mosaic_period == "2014"


@pytest.mark.filterwarnings("ignore:.*no longer have an effect")
@pytest.mark.parametrize(
    ("right", "wrong", "message"),
    [
        ("matchers:", "matcher:", "unknown key matcher;"),
        ("labels:", "lables:", "unknown key lables;"),  # codespell:ignore
        ("pixels", "pixel", "'narrow' or 'paper'"),
        ("train_steps: 600", "train_steps: 600\n    labels: paper", "unknown key labels;"),
    ],
)
def test_a_mistyped_or_misplaced_key_is_still_an_error(right, wrong, message, use_catalog):
    use_catalog(STORED.replace(right, wrong))
    with pytest.raises(CatalogError, match=message):
        load_catalog()


def test_the_chain_of_a_stored_result_opens_but_a_new_one_is_strict():
    stored = {"labels": "paper", "mosaic": "mean", "network": "small", "shifts": 3}
    assert read_stored_chain(json.dumps(stored)) == Chain(shifts=3)
    for changes in ({"labels": "robust"}, {"network": "small"}):
        with pytest.raises(ValidationError):
            Chain(**changes)


def test_a_twin_with_a_calving_front_opens_without_it(glacier, use_catalog):
    entry = glacier.model_dump(mode="json", exclude_defaults=True)
    entry["twin"]["conditions"] = {"thinning": 12, "front": {"position": 0.7, "drift": 80}}
    use_catalog(json.dumps({"glaciers": {"mine": entry}}))
    with pytest.warns(UserWarning, match="remove glaciers.mine.twin.conditions.front$"):
        assert load_catalog().glaciers["mine"].twin.conditions.thinning == 12
