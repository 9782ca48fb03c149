"""Check the parameters of the notebooks, which papermill and the command may pass as text."""

from collections.abc import Mapping
from typing import Annotated, Any

from pydantic import Field, NonNegativeInt, TypeAdapter, ValidationError

from gdiv.base.errors import StudyError
from gdiv.catalog import Chain, Profile

#: Keys of a profile whose parameter has another name.
RENAMED = {"steps": "train_steps"}
#: Kinds of the parameters that no profile has.
OTHERS: dict[str, Any] = {
    "all_years": bool,
    "packed": bool,
    "train_on_cpu": bool,
    "pair": NonNegativeInt,
    "test_side": Annotated[int, Field(ge=64)],
    "seeds": Annotated[int, Field(ge=2)],
}
#: Annotations of a user's own parameters to which text is converted.
DECLARED = {"bool": bool, "int": int, "float": float}


def check_parameter(name: str, given: Any, declared: str = "") -> Any:
    """Convert the value of a parameter; None if it is empty. A user's has its `declared` type."""
    if given is None and name == "filter":  # papermill reads the word None as Python's
        return "none"
    if given is None or given == "":
        return None
    field = (Profile.model_fields | Chain.model_fields).get(RENAMED.get(name, name))
    kind = OTHERS.get(name, field.rebuild_annotation() if field else DECLARED.get(declared, Any))
    try:
        return TypeAdapter(kind).validate_python(given)
    except ValidationError as error:
        remedy = error.errors()[0]["msg"].removeprefix("Input ")
        raise StudyError(f"parameter {name}={given}: {remedy}") from None


def change_chain(chain: Chain, given: Mapping[str, Any]) -> Chain:
    """Exchange those steps of the paper's method for which a value is given."""
    checked = {name: check_parameter(name, value) for name, value in given.items()}
    changes = {name: value for name, value in checked.items() if value is not None}
    return Chain.model_validate(chain.model_dump() | changes)


def change_profile(profile: Profile, given: Mapping[str, Any]) -> Profile:
    """Put those of some parameters into a profile that are its own, or of its chain."""
    steps = {name: value for name, value in given.items() if name in Chain.model_fields}
    changes = {"chain": change_chain(profile.chain, steps), "joint_steps": profile.steps_of_joint}
    for name, value in given.items():
        key, checked = RENAMED.get(name, name), check_parameter(name, value)
        if key in Profile.model_fields and checked is not None:
            changes[key] = checked
    return profile.model_copy(update=changes)


def join_words(value: Any, separator: str = " ") -> str:
    """Write a parameter as text that may also be given as a list, such as two years."""
    if isinstance(value, list | tuple | range):
        return separator.join(map(str, value))
    return "" if value is None else str(value)
