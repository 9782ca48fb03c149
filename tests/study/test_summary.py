"""The summary at the end of a run, with the verdict of the stakes."""

import pytest
import xarray as xr
from gdiv.old_names.study import load_retired

import gdiv
from gdiv.study.summary import list_warnings, summarise_run


def test_the_summary_of_the_demo_fits_one_screen_and_states_the_error():
    claims = gdiv.load_published()
    text = summarise_run(claims)
    lines = text.splitlines()
    assert len(lines) < 18 and max(map(len, lines)) <= 88
    assert "synthetic, not satellite data" in lines[0]
    rmse = claims["mosaic.raft.rmse"]["value"]
    assert f"true motion: {rmse:.1f} m/yr (95 % interval" in text
    (row,) = (line for line in lines if line.startswith("RAFT hybrid"))
    assert f"{rmse:.2f}" in row.split()


def test_real_scenes_have_no_error_against_the_truth():
    text = summarise_run(load_retired("yahtse"))
    assert "true motion is unknown" in text and "stable" in text
    assert "RMSE" not in text and "synthetic" not in text


def test_dropped_pairs_missing_ground_and_gaps_are_reported():
    values = {"pairs.dropped": 2, "pairs.without_ground": 4, "product.valid": 0.54}
    claims = load_retired("zmutt") | {key: {"value": values[key]} for key in values}
    text = summarise_run(claims)
    assert "Dropped pairs: 2" in text and "covers 54 % of the ice" in text
    assert "Too little stable ground in 4 pairs" in text


def test_a_run_without_claims_has_no_summary():
    assert summarise_run({}) == ""


def test_the_stack_and_the_method_of_the_paper_lead_the_table():
    claims = gdiv.load_published() | {"mosaic.paper-raft.rmse": {"value": 6.64}}
    text = summarise_run(claims)
    stack, paper = text.split("\n\n")[1].splitlines()[2:4]
    assert stack.startswith("Stack") and f"{claims['stack.rmse']['value']:.2f}" in stack
    assert paper.startswith("RAFT, paper's method") and "6.64" in paper and text.count("paper") == 1
    assert "from the stakes by 7.7" in summarise_run({"mosaic.paper-raft.stakes": {"value": 7.69}})


def test_a_run_of_one_notebook_has_one_sentence():
    claims = {"scenes.used": {"value": 18}, "scenes.found": {"value": 27}}
    assert summarise_run(claims) == "Scenes: 18 of 27 are usable."


def summarise(compared, within):
    scores = {"sites": 6, "surveys": 18, "compared": compared, "within": within}
    scores |= {"misfit": 13.6, "speed_bias": -65} if compared else {}
    return summarise_run({f"stakes.raft.{key}": {"value": value} for key, value in scores.items()})


@pytest.mark.parametrize(
    ("compared", "within", "contradicted"),
    [(10, 1, True), (18, 8, True), (18, 11, False), (2, 0, False)],
)
def test_only_stakes_that_refute_the_stated_errors_give_a_warning(compared, within, contradicted):
    summary = summarise(compared, within)
    assert f"a velocity for {compared} of 18 surveys" in summary and "(bias -65 %)" in summary
    assert ("the stakes contradict this map" in summary) == contradicted


def test_a_map_without_a_vector_at_any_stake_is_not_passed_over():
    assert "no stake confirms this map" in summarise(0, 0)


def test_every_warning_of_the_final_maps_is_listed_once(tmp_path):
    assert list_warnings(tmp_path) == []
    for name, verdict in {"mosaic-joint-raft": "no motion", "stack": ""}.items():
        velocity = xr.Dataset(attrs={"verdict": verdict, "notes": "few summers"})
        velocity.to_zarr(tmp_path / "data" / f"{name}.zarr", consolidated=False)
    assert list_warnings(tmp_path) == [
        "note on the joint RAFT: no motion",
        "note on the joint RAFT and the stack: few summers",
    ]
