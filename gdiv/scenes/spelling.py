"""Compare names of glaciers regardless of case, accents and the word for glacier."""

import difflib
import re
import unicodedata
from collections.abc import Iterable

import pandas as pd

#: Letters that Unicode does not split into a base and an accent.
LETTERS = str.maketrans({"ø": "o", "æ": "ae", "œ": "oe", "ð": "d", "þ": "th", "ł": "l"})
#: The second letter of umlauts and of å, where they are written without accents.
TRANSCRIBED = re.compile(r"(?<=[aou])e|(?<=a)a")
#: Words for glacier that are also attached to a name.
ENDINGS = "gletscher|ferner|kees|firn|breen|brean|brea|bre|jokull|glaciaren"
#: Words that do not distinguish glaciers.
GENERIC = re.compile(
    f"{ENDINGS}|glacier|glaciar|ghiacciaio|vedretta|vadret|vadrec|ventisquero|lednik"
    "|the|d|da|de|dei|del|della|des|di|du|l|la|le"
)
#: Separator of the names of one glacier, as in two languages.
ALTERNATIVES = re.compile(r"[/:;]")
#: Number of suggestions, and their least similarity: one wrong letter of four.
SUGGESTIONS = 5
SIMILAR = 0.75


def match_names(name: str, names: "pd.Series[str]") -> "pd.Series[bool]":
    """Mark the spellings of a name.

    One of two names may lack its ending: Rhone is Rhonegletscher, but Storbreen is not
    Storglaciären.
    """
    wanted = _simplify(name)

    def matches(whole: str) -> bool:
        keys = map(_simplify, {whole, *ALTERNATIVES.split(whole)})
        return any(wanted in (key, _stem(key)) or key == _stem(wanted) for key in keys)

    return names.map(matches).astype(bool)


def suggest_names(name: str, names: Iterable[str]) -> list[str]:
    """List the names that contain a name or resemble it, the most similar first."""
    wanted = _simplify(name)
    spellings: dict[str, str] = {}
    for each in names:
        spellings.setdefault(_simplify(each), each)
    stems = {_stem(key): each for key, each in spellings.items()}
    longer = sorted((key for key in spellings if wanted in key), key=len)
    similar = difflib.get_close_matches(_stem(wanted), stems, SUGGESTIONS, SIMILAR)
    suggested = [spellings[key] for key in longer] + [stems[key] for key in similar]
    if not suggested:  # the fault may be in the ending
        similar = difflib.get_close_matches(wanted, spellings, SUGGESTIONS, SIMILAR)
        suggested = [spellings[key] for key in similar]
    return list(dict.fromkeys(suggested))[:SUGGESTIONS]


def contain_name(name: str, names: "pd.Series[str]") -> "pd.Series[bool]":
    """Mark the names that have all words of a name, perhaps among others."""
    wanted = {_stem(word) for word in _words(name) if not GENERIC.fullmatch(word)} or {name}
    return names.map(lambda each: wanted <= set(map(_stem, _words(each)))).astype(bool)


def are_spelt_alike(first: str, second: str) -> bool:
    """Compare two names regardless of case and accents; the signs of positions count."""
    if any(map(str.isdigit, first)):
        return first.casefold().split() == second.casefold().split()
    return _words(first) == _words(second)


def lacks_ending(name: str, other: str) -> bool:
    """Check whether only the first of two names has a word for glacier attached to it."""
    wanted = _simplify(name)
    return wanted != _stem(wanted) and wanted not in _simplify(other)


def _words(name: str) -> list[str]:
    split = unicodedata.normalize("NFKD", name.casefold().translate(LETTERS))
    plain = "".join(letter for letter in split if not unicodedata.combining(letter))
    return re.findall(r"[^\W_]+", TRANSCRIBED.sub("", plain))


def _simplify(name: str) -> str:
    words = _words(name)
    own = "".join(word for word in words if not GENERIC.fullmatch(word))
    # An ending that is written apart tells a Ferner from a Kees all the same.
    ending = next((word for word in words if re.fullmatch(ENDINGS, word)), "")
    return (own + ending * (own == _stem(own)) if own else "".join(words)) or name


def _stem(key: str) -> str:
    return re.sub(f"(?<=.)({ENDINGS})$", "", key)
