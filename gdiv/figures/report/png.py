"""Encode a figure as PNG, without the filters that Pillow tries on each row.

A map has few colours, so filters take most of the time and make its file larger.
"""

import struct
import zlib

import cv2
import numpy as np
import numpy.typing as npt

#: The lowest compression at which the pictures of a stack are no larger than those of Pillow.
LEVEL = 4
OPTIONS = (cv2.IMWRITE_PNG_COMPRESSION, LEVEL, cv2.IMWRITE_PNG_FILTER, cv2.IMWRITE_PNG_FILTER_NONE)
#: Bytes of the signature and the header of a file, which other chunks may follow.
HEADER = 33
OPAQUE = 255
METRES_PER_INCH = 0.0254


def encode_png(pixels: npt.NDArray[np.uint8], dpi: int) -> bytes:
    """Encode RGBA pixels without loss, with the resolution that gives their size in print."""
    conversion = cv2.COLOR_RGBA2BGR if pixels[..., 3].min() == OPAQUE else cv2.COLOR_RGBA2BGRA
    _, encoded = cv2.imencode(".png", cv2.cvtColor(pixels, conversion), OPTIONS)
    content = encoded.tobytes()
    return content[:HEADER] + _resolution_chunk(dpi) + content[HEADER:]


def _resolution_chunk(dpi: int) -> bytes:
    per_metre = round(dpi / METRES_PER_INCH)
    data = struct.pack(">II?", per_metre, per_metre, True)  # True: the unit is the metre
    named = b"pHYs" + data
    return len(data).to_bytes(4) + named + zlib.crc32(named).to_bytes(4)
