"""Labels and colours of the methods; tables read them without loading Matplotlib."""

#: Colour of the baseline, and of an unknown name.
GREY = "#777777"
#: Label and colour by the name that results have in their attribute or column ``matcher``.
METHODS = {
    "paper-raft": ("RAFT, paper's method", "#332288"),
    "paper-horn-schunck": ("Horn-Schunck, paper's method", "#44AA99"),
    "untrained": ("RAFT, joint, untrained", "#999933"),
    "joint-raft": ("RAFT, joint", "#AA4499"),
    "stack": ("Stack", "#117733"),
    "zero": ("zero motion", GREY),
}


def method_label(name: str) -> str:
    """Find the label of a method for figures and tables.

    Parameters
    ----------
    name : str
        Name of the method, such as ``"joint-raft"``.

    Returns
    -------
    str
        The label. A remark after a comma is kept, as is an unknown name.
    """
    known, comma, remark = name.partition(",")
    return METHODS[known][0] + comma + remark if known in METHODS else name


def method_colour(name: str) -> str:
    """Find the colour of a method for figures.

    Parameters
    ----------
    name : str
        Name of the method, such as ``"joint-raft"``.

    Returns
    -------
    str
        ``"#RRGGBB"``; grey for an unknown name.
    """
    return METHODS[name][1] if name in METHODS else GREY
