"""The summary at the end of a run, with the warnings of its maps."""

import xarray as xr

from gdiv.study.claims import read_claims
from gdiv.study.published import read_published
from gdiv.study.summary import list_warnings, summarise_run


def as_claims(values):
    return {key: {"value": value} for key, value in values.items()}


def test_the_summary_of_a_twin_fits_one_screen_and_states_the_errors(smoke):
    claims = read_claims(smoke)
    lines = summarise_run(claims).splitlines()
    assert len(lines) < 18 and max(map(len, lines)) <= 88
    assert "synthetic, not satellite data" in lines[0]
    (row,) = (line for line in lines if line.startswith("Stack"))
    assert f"{claims['means.stack.rmse']['value']:.1f}" in row.split()


def test_real_scenes_have_no_error_against_the_truth():
    claims = read_published("rhone-scores") | as_claims({"scenes.used": 9, "scenes.found": 19})
    text = summarise_run(claims)
    assert "error at stakes" in text and max(map(len, text.splitlines())) <= 88
    assert "RMSE" not in text and "synthetic" not in text


def test_dropped_pairs_missing_ground_and_lost_years_are_reported():
    values = {"validation": 4, "dropped": 2, "without_ground": 4, "years_lost": 1}
    text = summarise_run(as_claims({f"pairs.{key}": value for key, value in values.items()}))
    assert "has 4 image pairs. Dropped pairs: 2" in text
    assert "No usable pair for 1 year" in text
    assert "Too little stable ground in 4 pairs" in text


def test_a_run_without_claims_has_no_summary():
    assert summarise_run({}) == ""


def test_the_table_follows_the_notebooks_and_has_no_flags_for_the_paper():
    values = {"stack.rmse": 2.04, "stack.unflagged": 0.9, "paper-raft.rmse": 6.64}
    text = summarise_run(as_claims({f"means.{key}": value for key, value in values.items()}))
    paper, stack = text.splitlines()[2:]
    assert paper.split() == ["RAFT,", "paper's", "method", "6.6"]
    assert stack.split() == ["Stack", "2.0", "90", "%"]


def test_a_run_of_one_notebook_has_one_sentence():
    claims = {"scenes.used": {"value": 18}, "scenes.found": {"value": 27}}
    assert summarise_run(claims) == "Scenes: 18 of 27 are usable."


def test_a_joint_map_without_a_trusted_vector_is_not_passed_over():
    assert "WARNING: the joint RAFT confirms no" in summarise_run(as_claims({"joint.unflagged": 0}))
    assert summarise_run(as_claims({"joint.unflagged": 0.1})) == ""


def test_every_warning_of_the_final_maps_is_listed_once(tmp_path):
    assert list_warnings(tmp_path) == []
    for name, verdict in {"mosaic-joint-raft": "no motion", "stack": ""}.items():
        velocity = xr.Dataset(attrs={"verdict": verdict, "notes": "few summers"})
        velocity.to_zarr(tmp_path / "data" / f"{name}.zarr", consolidated=False)
    assert list_warnings(tmp_path) == [
        "note on the joint RAFT: no motion",
        "note on the joint RAFT and the stack: few summers",
    ]
