"""The settings of the paper's method that a reader can change, and their record with each result.

Each notebook chooses a few, and takes the others from the result that it reads. Labels and images
therefore always come from the same steps.
"""

from collections.abc import Mapping
from itertools import pairwise
from typing import Any, TypeAlias

from pydantic import ValidationError

from gdiv.base.errors import StudyError
from gdiv.base.formats import STATED_CHAIN
from gdiv.catalog import CatalogError, Glacier, Pairing, Profile, load_catalog, read_stored_chain
from gdiv.study.stored.results import find_result

Settings: TypeAlias = dict[str, Any]
#: The results that record their settings, in order, and the settings that each adds.
STAGES = {
    "scenes": ("pairing",),
    "pairs": ("registration",),
    "paper-labels": ("min_texture", "filter", "mask"),
    "weights": ("split", "rotations", "shifts", "network", "refinements", "tile", "steps"),
    "displacement-paper-raft": (),
}
#: All settings. The steps of the joint RAFT concern no result of the paper's method.
NAMES = (*(name for names in STAGES.values() for name in names), "joint_steps")
#: Settings that are keys of the profile itself, not of its chain.
OF_PROFILE = {
    "pairing": "pairing",
    "tile": "tile",
    "steps": "train_steps",
    "joint_steps": "joint_steps",
}


class PairingError(CatalogError):
    """Raised if a profile pairs two seasons, but the glacier is matched within one."""


def record_name(result: str) -> str:
    """Name the file with the settings of a result, below the folder of the run."""
    return f"data/{result}-settings.json"


def stages_until(result: str) -> list[str]:
    """List the results that lead to one, and itself."""
    if result not in STAGES:
        raise StudyError(f"{result!r} records no settings; choose from: {', '.join(STAGES)}")
    order = list(STAGES)
    return order[: order.index(result) + 1]


def read_settings(profile: Profile, result: str) -> Settings:
    """Read the settings of a profile on which a result depends."""
    names = [name for stage in stages_until(result) for name in STAGES[stage]]
    return {
        name: getattr(profile, OF_PROFILE[name])
        if name in OF_PROFILE
        else getattr(profile.chain, name)
        for name in names
    }


def profile_of(result: Any, profile: Profile) -> Profile:
    """Give a profile the chain that a displacement states, which its maker may have changed."""
    stated = getattr(result, "attrs", {}).get(STATED_CHAIN)
    chain = read_stored_chain(stated) if stated else profile.chain
    return profile.model_copy(update={"chain": chain})


def change_settings(profile: Profile, changes: Mapping[str, Any]) -> Profile:
    """Check some settings, which may be text, and put them into a copy of a profile."""
    for name, value in changes.items():
        if name not in NAMES:
            raise StudyError(f"the method has no setting {name!r}; choose from: {', '.join(NAMES)}")
        if name == "joint_steps" and value == 0:  # the default of the notebook
            continue
        entry = profile.model_dump()
        (entry if name in OF_PROFILE else entry["chain"])[OF_PROFILE.get(name, name)] = value
        try:
            profile = Profile.model_validate(entry)
        except ValidationError as error:
            remedy = error.errors()[0]["msg"].removeprefix("Input ").removeprefix("Value error, ")
            raise StudyError(f"parameter {name}={value}: {remedy}") from None
    return profile


def require_agreement(records: Mapping[str, Settings]) -> None:
    """Name the first notebook to repeat, for results whose only recorded inputs are settings."""
    for (earlier, wanted), (later, used) in pairwise(records.items()):
        for name, value in wanted.items():
            if used[name] != value:
                raise StudyError(
                    f"{earlier!r} was made with {name}={value}, but {later!r} with "
                    f"{name}={used[name]}; run notebook {find_result(later).maker} again"
                )


def with_pairing(glacier: Glacier, key: str, profile: Profile) -> Glacier:
    """Give the glacier `key` of the catalog the rule of pairing that a profile asks for."""
    own = load_catalog().glaciers.get(key, glacier).pairing
    if own.rule == "paper" and key not in load_catalog().glaciers:
        own = Pairing(rule="annual")
    if profile.pairing == "paper" and own.rule == "interval":
        raise PairingError(
            f"the pairing of the paper joins two seasons, but {key} is matched over days within "
            f"one season; use another profile or pairing"
        )
    rule = Pairing(rule="paper") if profile.pairing == "paper" else own
    return glacier.model_copy(update={"pairing": rule})
