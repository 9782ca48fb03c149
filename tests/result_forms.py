"""List the form of each result: its dimensions, variables, types, units and attributes.

After a release, with its code:
``python tests/result_forms.py STUDY > tests/releases/results/forms-RELEASE.json``, where STUDY is
a run like that of the fixture ``smoke``. ``test_result_forms.py`` holds today's code to each list.
"""

import json
import sys
import tempfile
import warnings
from pathlib import Path

import numpy as np
import pandas as pd
import shapely
import xarray as xr
from releases.programs._synthetic import CRS, centre, write_scenes

import gdiv
from gdiv.imagery.local.own_data import standardise_cube
from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted

#: Width and height of the scenes, px.
SIDE = 96
#: Stores of these matchers only repeat the forms of those of Horn-Schunck.
OTHER_MATCHERS = ("-correlation", "-dis", "-farneback")


def name_dtype(dtype):
    """Name a dtype without the length of texts and the resolution of times, which vary."""
    return {"U": "str", "T": "str", "M": "datetime64", "m": "timedelta64"}.get(
        dtype.kind, str(dtype)
    )


def name_type(value):
    """Name the type of a value; NumPy's subclasses of str and float count as these."""
    return next((kind for kind in (str, float) if isinstance(value, kind)), type(value)).__name__


def describe_variable(variable):
    """Give dimensions, dtype and units, as in ``(y, x) float32 meter/year``."""
    units = variable.attrs.get("units", "")
    return f"({', '.join(variable.dims)}) {name_dtype(variable.dtype)} {units}".strip()


def describe_column(column):
    """Give the dtype of a column, with one name for texts in every version of pandas."""
    is_text = pd.api.types.is_string_dtype(column.dtype)
    return "str" if is_text else name_dtype(column.dtype)


def describe(value):
    """Give the form of a result as a flat dictionary of texts."""
    form = {"type": name_type(value)}
    if isinstance(value, xr.Dataset | xr.DataArray):
        form["dimensions"] = ", ".join(sorted(value.dims))
        variables = value.data_vars if isinstance(value, xr.Dataset) else {"values": value}
        for kind, members in (("variable", variables), ("coordinate", value.coords)):
            form |= {f"{kind} {name}": describe_variable(each) for name, each in members.items()}
    elif isinstance(value, pd.DataFrame):
        form["index"] = ", ".join(map(str, value.index.names))
        form |= {f"column {name}": describe_column(each) for name, each in value.items()}
    elif isinstance(value, np.ndarray):
        form["values"] = f"{value.ndim} dimensions, {name_dtype(value.dtype)}"
    elif isinstance(value, dict | tuple):
        for key, member in value.items() if isinstance(value, dict) else enumerate(value):
            form |= {f"[{key!r}] {entry}": text for entry, text in describe(member).items()}
    attributes = getattr(value, "attrs", {})
    return form | {f"attribute {name}": name_type(each) for name, each in attributes.items()}


def list_breaks(recorded, results):
    """List the entries of recorded forms that results have lost or changed.

    Results may gain entries. All dimensions form one entry, so a further one is a change.
    """
    breaks = [f"{name} is gone" for name in recorded if name not in results]
    for name in recorded.keys() & results.keys():
        form = describe(results[name])
        for entry, text in recorded[name].items():
            if form.get(entry) != text:
                breaks.append(f"{name}, {entry}: was {text!r}, is {form.get(entry)!r}")
    return sorted(breaks)


def open_scenes(folder):
    """Write three summers of scenes into a folder, and open them."""
    scenes, outline = write_scenes(folder / "scenes", SIDE, half_width=28, standing=0.2)
    return gdiv.open_stack(scenes, outline=outline)


def call_stack(folder):
    """Call the stack, and the functions that take its result."""
    cube = open_scenes(folder)
    velocity = gdiv.velocity_from_stack(cube)
    x, y = centre(SIDE).values()
    gate = shapely.LineString([(x - 240, y - 320), (x + 240, y + 320)])
    stake = {"name": "A", "start": "2019-08-12", "end": "2020-08-12", "x": x, "y": y}
    pd.DataFrame([stake | {"dx": 32, "dy": -24, "crs": CRS}]).to_csv(folder / "a.csv", index=False)
    annual = gdiv.annual_velocity(velocity)
    ice = cube.glacier.values
    return {
        "open_stack": cube,
        "standardise_cube": standardise_cube(cube),
        "velocity_from_stack": velocity,
        "velocity_from_stack(store)": gdiv.velocity_from_stack(cube, store=folder / "tiles.zarr"),
        "annual_velocity": annual,
        "seasonal_composites": gdiv.seasonal_composites(cube),
        "velocity_from_composites": gdiv.velocity_from_composites(cube),
        "compare_with_stakes": gdiv.compare_with_stakes(velocity, folder / "a.csv"),
        "compare_with_truth": gdiv.compare_with_truth(velocity, velocity, ice),
        "is_trusted": is_trusted(velocity["flags"]),
        "mean_over_time": annual.gdiv.mean_over_time(),
        "to_true_north": velocity.gdiv.to_true_north(),
        "reproject": velocity.gdiv.reproject(3035, 30),
        "mean_speed": velocity.gdiv.mean_speed(),
        "area_means": velocity.gdiv.area_means(),
        "centreline": velocity.gdiv.centreline(),
        "profile": velocity.gdiv.profile(),
        "strain_rates": velocity.gdiv.strain_rates(),
        "flux": velocity.gdiv.flux(gate, 100.0),
        "paths": velocity.gdiv.paths(shapely.Point(x, y), years=2),
        "to_zarr": xr.open_zarr(velocity.gdiv.to_zarr(folder / "velocity.zarr")),
    }


def call_joint(folder):
    """Call the joint recipe, with a network that has trained for two steps."""
    frames = joint.prepare_frames(open_scenes(folder)).compute()
    labels = joint.label_frames(frames).compute()
    training = joint.JointTraining(frames, labels, folder / "checkpoint.safetensors", steps=2)
    for costs, target in training:
        training.update(training.loss(training.predict(costs), target))
    motion = joint.predict_frames(frames).compute()
    summers = joint.split_years(frames)
    years = {year: joint.label_frames(each).compute() for year, each in summers.items()}
    with_years = joint.assess_motion(frames, labels, years=years)
    return {
        "prepare_frames": frames,
        "label_frames": labels,
        "label_frames(chunks)": joint.label_frames(frames, chunks=64),
        "predict_frames": motion,
        "predict_frames(network)": joint.predict_frames(frames, training.network),
        "split_years": summers,
        "assess_motion": joint.assess_motion(frames, motion),
        "assess_motion(labels)": joint.assess_motion(frames, motion, labels),
        "assess_motion(chunks)": joint.assess_motion(frames, labels, chunks=64),
        "assess_motion(years)": with_years,
        "assess_motion(labels, years, chunks)": joint.assess_motion(
            frames, motion, labels, years, chunks=64
        ),
        "annual_velocity": gdiv.annual_velocity(with_years),
        "climb_ladder": joint.climb_ladder(frames),
        "control_network": joint.control_network(frames, labels, training.network),
        "JointTraining.history": training.history[-1],
    }


def open_stored(study):
    """Open the datasets and tables of a study without gdiv, as another program would."""
    data = Path(study) / "data"
    paths = [path for path in data.glob("*.zarr") if not path.stem.endswith(OTHER_MATCHERS)]
    stores = {path.name: xr.open_zarr(path, consolidated=False) for path in paths}
    # A CSV file has no types; those that pandas infers depend on its values.
    tables = {path.name: pd.read_csv(path, dtype=str) for path in data.glob("*.csv")}
    return stores | tables


METHODS = {"stack": call_stack, "joint": call_joint}

if __name__ == "__main__":
    warnings.simplefilter("ignore")
    with tempfile.TemporaryDirectory() as temporary:
        parts = {part: call(Path(temporary)) for part, call in METHODS.items()}
        parts["study"] = open_stored(sys.argv[1])
        forms = {
            part: {name: describe(result) for name, result in results.items()}
            for part, results in parts.items()
        }
    print(json.dumps(forms, indent=1, sort_keys=True))
