"""The summary at the end of a run."""

import gdiv
from gdiv.study.summary import summarise_run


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
    text = summarise_run(gdiv.load_published("yahtse"))
    assert "true motion is unknown" in text and "stable" in text
    assert "RMSE" not in text and "synthetic" not in text


def test_dropped_pairs_missing_ground_and_gaps_are_reported():
    values = {"pairs.dropped": 2, "pairs.without_ground": 4, "product.valid": 0.54}
    claims = gdiv.load_published("zmutt") | {key: {"value": values[key]} for key in values}
    text = summarise_run(claims)
    assert "Dropped pairs: 2" in text and "covers 54 % of the ice" in text
    assert "Too little stable ground in 4 pairs" in text


def test_a_run_without_claims_has_no_summary():
    assert summarise_run({}) == ""


def test_the_method_of_the_paper_has_a_sentence_instead_of_rows():
    claims = gdiv.load_published() | {"mosaic.paper-raft.rmse": {"value": 6.64}}
    text = summarise_run(claims)
    assert "RMSE of the paper's RAFT: 6.6 m/yr." in text and text.count("paper") == 1
    assert "from the stakes by 7.7" in summarise_run({"mosaic.paper-raft.stakes": {"value": 7.69}})
