"""The arrangement of a published notebook."""

from places import ROOT

HEAD = """**Why?** The default data are a synthetic twin, not satellite data.

| reads | [a page](../docs/stack.md) |

This notebook shows a map."""


def test_a_copy_opens_with_its_credit_and_ends_with_its_table(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "results")
    from reading_copy import arrange_cells

    picture = {"data": {"image/png": "AAAA"}, "metadata": {"image/png": {"alt": "Rhone: site"}}}
    code = {"cell_type": "code", "source": "plot()"}
    stored = [{"cell_type": "markdown", "source": HEAD}, code]
    executed = [code | {"outputs": [picture]}]
    first, middle, last = arrange_cells(stored, executed, "Copernicus")
    assert middle == executed[0]
    assert "Copernicus" in first["source"] and "synthetic" not in first["source"]
    assert last["source"].endswith("| reads | [a page](../../../docs/stack.md) |")
    assert "synthetic" in arrange_cells(stored, executed, "")[0]["source"]


def test_bookkeeping_is_folded_and_not_cut(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "results")
    from reading_copy import arrange_cells

    text = {"cell_type": "markdown", "source": "Why?"}
    code = {"cell_type": "code", "source": "x = 1", "metadata": {"tags": ["finding"]}}
    _, shown, folded = arrange_cells([text, code], [code | {"outputs": ["a"]}], "")
    assert shown["outputs"] == ["a"] and not shown["source"] and "x = 1" in folded["source"]


def test_the_parameters_of_a_run_are_valid_python(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "results")
    from reading_copy import state_parameters

    source = 'all_years: bool = False  # why\nglacier: str = "synthetic"  # key'
    cell = {"source": source, "metadata": {"tags": ["parameters"]}}
    (stated,) = state_parameters([cell], {"all_years": True, "glacier": "rhone"})
    names = {}
    exec(stated["source"], names)
    assert (names["all_years"], names["glacier"]) == (True, "rhone")
