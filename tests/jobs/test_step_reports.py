"""A long command is never silent."""

import threading

import numba

from gdiv.jobs import step_reports


def test_compilation_is_reported_once(capsys):
    with step_reports.show_progress():
        kernel = numba.njit(lambda x: x + 1)
        assert (kernel(1), kernel(1.5)) == (2, 2.5)
    assert capsys.readouterr().err.count("compiling") == 1


def test_a_long_step_is_reported_again(monkeypatch):
    reported = threading.Event()
    monkeypatch.setattr(step_reports, "SILENCE", 0.01)
    monkeypatch.setattr(step_reports._Printer, "report", lambda *_: reported.set())
    with step_reports.show_progress():
        assert reported.wait(60)
