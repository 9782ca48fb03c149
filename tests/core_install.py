"""Code that hides every package outside the core from a Python process."""

OPTIONAL = (
    "bokeh cartopy distributed holoviews hvplot ipykernel IPython jsonschema jupyterlab "
    "jupyter_client mypy nbclient nbformat odc.stac panel papermill planetary_computer "
    "playwright pyarrow pytest safetensors sphinx torch"
)
BLOCK = f"""
import sys
class Missing:
    def find_spec(self, name, path=None, target=None):
        if name in {OPTIONAL.split()!r}:
            raise ModuleNotFoundError(f"No module named {{name!r}}", name=name)
sys.meta_path.insert(0, Missing())
"""
