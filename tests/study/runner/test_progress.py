"""Progress bars of a notebook, as seen by the user of the command."""

import sys

import nbformat

from gdiv.study.runner import execution
from gdiv.study.runner.execution import run_notebook

BAR = "\rnetwork 1 of 3:  40%|████      | 2/5 [00:02<00:03,  1.00step/s]"
STATE = "network 1 of 3:  40% 2/5 [00:02<00:03,  1.00step/s]"


def test_a_log_gets_the_bars_of_a_kernel_and_no_other_output(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(execution, "LOG_SECONDS", 0)
    code = "import sys, tqdm\nprint('a table')\nlist(tqdm.trange(5, desc='steps', file=sys.stdout))"
    kernel = {"kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}}
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(code)], metadata=kernel)
    nbformat.write(notebook, tmp_path / "00.ipynb")
    (tmp_path / "notebooks").mkdir()
    run_notebook(tmp_path / "00.ipynb", tmp_path, {})
    shown = capsys.readouterr().err
    assert "  steps: 100% 5/5 [" in shown and "a table" not in shown


def test_a_log_gets_one_line_per_minute(monkeypatch, capsys):
    clock = [0.0]
    monkeypatch.setattr(execution.time, "monotonic", lambda: clock[0])
    with execution.relay_progress() as relay:
        for second in range(150):
            clock[0] = second
            relay.write(BAR)
    assert capsys.readouterr().err == f"  {STATE}\n" * 2


def test_a_terminal_gets_every_state_at_once(monkeypatch, capsys):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    with execution.relay_progress() as relay:
        relay.write(BAR)
    assert STATE in capsys.readouterr().err
