"""Match pairs with autoRIFT, in its own environment and without gdiv.

Each line of standard input is a request in JSON: ``pair``, the file of both images; ``found``, the
file to write the result to; and the settings of `match`. Each finished request is confirmed by
one line on standard output, with its seconds of processor time.
"""

import json
import signal
import sys
import time

import cv2
import numpy as np
from autoRIFT import autoRIFT

#: Longest displacement in pixels.
REACH = 40
#: Number of the largest chips that autoRIFT needs along each side of an image.
MIN_CHIPS = 7


def match(images, chip, width, reach=REACH):
    """Displacement along columns and rows on a lattice, and the positions of its points.

    Parameters
    ----------
    images : ndarray, shape (2, H, W)
        Reference and secondary without gaps.
    chip : int
        Side of the smallest chips and distance between them, pixels. The largest have twice this
        side.
    width : int
        Width of the high-pass filter, pixels.
    reach : int
        Longest displacement, pixels.
    """
    missing = [max(2 * chip * MIN_CHIPS - side, 0) for side in images.shape[1:]]
    images = np.pad(images, ((0, 0), (0, missing[0]), (0, missing[1])), "reflect")
    rows, columns = (np.arange(chip // 2, side, chip) for side in images.shape[1:])
    job = autoRIFT()
    job.I1, job.I2 = images
    job.xGrid, job.yGrid = np.meshgrid(columns, rows)
    job.ChipSize0X = job.ChipSizeMinX = job.GridSpacingX = chip
    job.ChipSizeMaxX = 2 * chip
    job.SearchLimitX = job.SearchLimitY = reach
    # On small pairs and narrow ice, a sparser first search leaves too few chips for its filter.
    job.sparseSearchSampleRate = 1
    job.WallisFilterWidth = width
    job.preprocess_filt_hps()
    job.uniform_data_type()
    job.runAutorift()
    if job.Dx is None:  # the first search found nothing
        job.Dx = job.Dy = np.full(job.xGrid.shape, np.nan)
    return np.stack([job.Dx, -job.Dy, job.xGrid, job.yGrid])  # autoRIFT's y axis points up


if __name__ == "__main__":
    cv2.setNumThreads(1)  # as for all methods of the comparison
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # it ends when its input is closed
    for line in sys.stdin:
        request = json.loads(line)
        images, target = np.load(request.pop("pair")), request.pop("found")
        begun = time.process_time()
        np.save(target, match(images, **request))
        print(time.process_time() - begun, flush=True)
