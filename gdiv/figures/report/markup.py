"""Build HTML in which every string is text, unless it comes from these functions."""

import base64
import html
from collections.abc import Iterable, Sequence

import cv2
import numpy as np

#: Most rows of a table, which keep the page small.
MAX_ROWS = 1500
#: Bytes above which a picture becomes a JPEG. A noisy map takes 2 MB as a PNG.
MAX_PNG = 500_000


class Html(str):
    """Markup that is not escaped again."""


def join(*parts: object) -> Html:
    """Join texts and markup."""
    return Html("".join(p if isinstance(p, Html) else html.escape(str(p)) for p in parts))


def tag(name: str, *parts: object, **attributes: str) -> Html:
    """Make an element; ``class_`` gives its class."""
    listed = "".join(f' {key.strip("_")}="{html.escape(v)}"' for key, v in attributes.items())
    end = "" if name == "img" else f"{join(*parts)}</{name}>"
    return Html(f"<{name}{listed}>{end}")


def bullets(items: Iterable[object], **attributes: str) -> Html:
    """Make a list, or nothing without items."""
    rows = [tag("li", item) for item in items]
    return tag("ul", *rows, **attributes) if rows else Html()


def tabulate(
    headings: Sequence[str], rows: Sequence[Sequence[object]], limit: int = MAX_ROWS
) -> Html:
    """Make a table that scrolls if it is too large."""
    head = tag("tr", *(tag("th", heading) for heading in headings))
    body = (tag("tr", *(tag("td", cell) for cell in row)) for row in rows[:limit])
    rest = len(rows) - limit
    note = tag("p", f"{rest:,} more rows are not shown.") if rest > 0 else ""
    return join(tag("div", tag("table", head, *body), class_="scrolls"), note)


def to_base64(content: bytes) -> str:
    """Encode bytes for a page."""
    return base64.b64encode(content).decode("ascii")


def show_picture(content: bytes | None, caption: str) -> Html:
    """Embed a PNG file, if there is one."""
    if content is None:
        return Html()
    kind = "png"
    if len(content) > MAX_PNG:
        pixels = np.asarray(cv2.imdecode(np.frombuffer(content, np.uint8), cv2.IMREAD_COLOR))
        kind, content = "jpeg", cv2.imencode(".jpg", pixels)[1].tobytes()
    source = f"data:image/{kind};base64,{to_base64(content)}"
    image = tag("img", src=source, alt=caption.partition(".")[0])
    return tag("figure", image, tag("figcaption", caption))


def as_sentence(text: str) -> str:
    """Capitalise a message, and end it with a full stop."""
    return f"{text[:1].upper()}{text[1:].rstrip('.')}."
