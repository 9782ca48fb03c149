"""Write the page of old names from their table: ``python docs/old_names.py``."""

from pathlib import Path

from gdiv.old_names import hook, keys, table

PAGE = Path(__file__).with_suffix(".md")
TEXT = """\
# Old names

<!-- Written by docs/old_names.py from gdiv/old_names/table.py. -->

A program written against any release of gdiv keeps working. Each old name issues one
`DeprecationWarning` that states its successor. To find them all, run the program with
`python -W always::DeprecationWarning`.

An old name takes its old arguments and returns its old form of result, but today's code computes
it. Results therefore include later corrections and methods:

- `add_error` uses the method of `gdiv.add_errors`, the matcher `raft` is RAFT hybrid, and
  `invert_network` chooses its smoothing unless you pass one.
- Figures have today's style, and the scenes of a twin have today's names.
- The grid mapping of `velocity_product` is `spatial_ref` instead of `mapping`. `dataset.rio.crs`
  reads both.

## Modules

A name that is not listed further down has kept its name in the new module.

{modules}

## Names

With an adapter, the successor has other arguments or another result: see its page.

{names}

## Functions that have kept their name

These take both forms of call.

{changed}

## Keys of results

Old keys can be read, but they are neither listed nor stored. Only in a program that has used an old
name do scores also list `coverage`, so that its tables have that column.

{keys}

Claims that the study no longer makes have their last published value in `gdiv.load_published()`.
"""


def tabulate(titles, rows):
    """Format rows as a Markdown table."""
    lines = [titles, ["---"] * len(titles), *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def describe(old, row):
    """Make the row of an old name."""
    new = hook.successor(old)
    change = ""
    if isinstance(row, table.Adapted):
        renamed = ", ".join(f"`{was}` is `{now}`" for was, now in row.keywords.items())
        change = renamed or "adapter"
    return f"`{old}`", f"`{new}`" if new else "none", change


def render_page():
    """Render the page."""
    modules = [(f"`{old}`", f"`{hook.today(old)}`") for old in table.MODULES]
    names = [describe(old, row) for old, row in hook.ROWS.items()]
    changed = [(f"`{hook.today(name)}`", row.advice) for name, row in table.CHANGED.items()]
    old_keys = [
        *((f"attribute `{old}`", f"coordinate `{new}`") for old, new in keys.ID_ATTRIBUTES.items()),
        *((f"`{old}` in a claim's key", f"`{new}`") for old, new in keys.CLAIM_WORDS.items()),
    ]
    return TEXT.format(
        modules=tabulate(("old", "today"), modules),
        names=tabulate(("old", "today", "change"), names),
        changed=tabulate(("function", "change"), changed),
        keys=tabulate(("old", "today"), old_keys),
    )


if __name__ == "__main__":
    PAGE.write_text(render_page(), encoding="utf-8")
