"""Format claims."""

from gdiv.study import claims


def make_claim(value, meaning="a meaning"):
    return {"value": value, "unit": "m/yr", "meaning": meaning}


def test_formatted_claims_are_tabulated_and_fit_a_page():
    matchers = ("horn-schunck-median", "raft", "zero")
    checks = ("along", "covered", "rmse", "stakes", "valid")
    made = {
        f"mosaic.{name}.{check}": make_claim(1.2345678) for name in matchers for check in checks
    }
    made |= {
        "mosaic.speed": make_claim(30.4, "a meaning that is given at length, " * 6),
        "scenes.used": make_claim(8),
    }
    lines = claims.format_claims(made).splitlines()
    assert all(len(line) < 100 for line in lines)
    assert any(line.split()[:3] == ["scenes.used", "8", "m/yr"] for line in lines)
    row = next(line for line in lines if line.strip().startswith("raft"))
    assert row.split() == ["raft", *["1.23"] * 5]
    assert lines[lines.index(row) - 3].split() == ["mosaic", *checks]
