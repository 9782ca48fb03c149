"""The time left of a run."""

from gdiv.study.runner.plan import TimeLeft


def test_the_estimate_follows_the_pace_of_the_machine():
    fast, slow = TimeLeft(["01", "04", "05"]), TimeLeft(["01", "04", "05"])
    assert fast.finish("01", 4) == "under a minute left"
    assert slow.finish("01", 1000) == "about 132 min left"


def test_notebooks_that_are_up_to_date_take_no_time():
    time_left = TimeLeft(["01", "04", "05"])
    time_left.skip("04")
    time_left.skip("05")
    assert time_left.finish("01", 35) == ""


def test_a_user_notebook_counts_as_short():
    assert TimeLeft(["01", "99"]).finish("01", 35) == "under a minute left"


def test_the_first_short_notebook_gives_no_estimate():
    time_left = TimeLeft(["00", "01", "04"])
    assert time_left.finish("00", 16) == ""
    assert time_left.finish("01", 60) == "about 3 min left"
