"""Labels and colours of the methods."""

METHODS = {
    "paper-raft": ("RAFT, paper's method", "#332288"),
    "paper-horn-schunck": ("Horn-Schunck, paper's method", "#44AA99"),
    "joint-labels": ("Horn-Schunck, joint", "#999933"),
    "joint-raft": ("RAFT, joint", "#AA4499"),
    "stack": ("Stack", "#117733"),
}


def method_label(name: str) -> str:
    """Find the label of a method; a remark after a comma is kept, as is an unknown name."""
    known, comma, remark = name.partition(",")
    return METHODS[known][0] + comma + remark if known in METHODS else name


def method_colour(name: str) -> str:
    """Find the colour of a method; grey for an unknown name."""
    return METHODS[name][1] if name in METHODS else "#777777"
