"""The cache of a kernel follows the code that is compiled into it."""

import sys
from importlib import import_module

KERNEL = """
from gdiv.pixels.compilation import compile_kernel, inline_kernel
from edited.{} import (
    {},
)

@{}
def {}(x):
    return {}
"""


def test_a_kernel_is_compiled_again_only_after_an_edit_of_what_it_imports(tmp_path, monkeypatch):
    (package := tmp_path / "edited").mkdir()
    (package / "a.py").write_text(KERNEL.format("b", "weigh", "compile_kernel", "run", "weigh(x)"))
    (package / "b.py").write_text(KERNEL.format("c", "GAIN", "inline_kernel", "weigh", "GAIN * x"))
    monkeypatch.syspath_prepend(tmp_path)

    def import_and_run(gain):
        (package / "c.py").write_text(f"GAIN = {gain}")
        kernel = import_module("edited.a").run
        outcome = kernel(1), bool(kernel.stats.cache_hits)
        for name in ("edited", "edited.a", "edited.b", "edited.c"):
            del sys.modules[name]
        return outcome

    assert list(map(import_and_run, [2, 2, 30])) == [(2, False), (2, True), (30, False)]
