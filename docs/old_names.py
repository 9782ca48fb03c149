"""The tables that the site adds to the page of old names."""

from gdiv.old_names import hook, keys, table

TEXT = """
### Modules

A name that is not listed further down has kept its name in the new module.

{modules}

### Names

With an adapter, the successor has other arguments or another result: see its page.

{names}

### Functions that have kept their name

These take both forms of call.

{changed}

### Keys of results

{keys}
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


def render_tables():
    """Render the sections as Markdown."""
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
