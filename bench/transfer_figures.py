"""Draw the learning curves, the features and some maps of the pretrained joint RAFT."""

import warnings

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.figure import Figure
from published_pictures import PUBLISHED, save_picture
from transfer import SEEDS, SETTINGS, map_selection
from transfer_cases import GROUPS, open_case, select_last_year

from gdiv.figures import panels
from gdiv.flow.raft.checkpoints import load_weights
from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint.areas import load_levels
from gdiv.velocity.joint.guide import load_pretrained

__all__ = ["main"]

#: Rows and columns of the crevasses of the Rhone Glacier.
CREVASSES = np.s_[480:576, 44:140]
CREDIT = "Contains modified Copernicus Sentinel data."


def plot_curves() -> Figure:
    """Plot the loss of each stage and seed."""
    figure, axes = plt.subplots(1, 3, figsize=(panels.FIGURE_WIDTH, 2.6))
    for number, (path, colour) in enumerate(zip(SEEDS, panels.PALETTE, strict=False)):
        for axis, (stage, rows) in zip(axes, load_weights(path)[1]["history"].items(), strict=True):
            curve = pd.DataFrame(rows)
            axis.plot(curve.step, curve.loss, color=colour, label=f"seed {number}, training")
            axis.plot(curve.step, curve.validation, ":", color=colour, label="unseen synthetic ice")
            axis.set(title=stage, xlabel="step")
    axes[0].set_ylabel("loss")
    figure.legend(*axes[0].get_legend_handles_labels(), loc="outside lower center", ncols=4)
    return figure


def plot_features() -> Figure:
    """Plot one frame of the Rhone Glacier beside its features."""
    frames = joint.prepare_frames(open_case("rhone").cube).compute()
    image = load_levels(frames)[0].frames.weakened()[frames.scenes.values.argmax()]
    features = load_pretrained().features.encode(image[None])[:, 0]
    layers = {"frame": image} | {f"feature {n}": each for n, each in enumerate(features, 1)}
    figure, axes = plt.subplots(1, len(layers), figsize=(panels.FIGURE_WIDTH, 2.3))
    for axis, (title, layer) in zip(axes, layers.items(), strict=True):
        limit = 2.5 * layer[CREVASSES].std()
        axis.imshow(layer[CREVASSES], "gray", vmin=-limit, vmax=limit, interpolation="nearest")
        axis.set(title=title, xticks=[], yticks=[])
    figure.supxlabel(f"960 m of the Rhone Glacier. {CREDIT}", fontsize=8)
    return figure


def plot_maps() -> Figure:
    """Plot the last year of each glacier by both methods, beside the reference."""
    shapes = [open_case(glacier).reference.vx.shape for glacier in GROUPS["real"]]
    # The tall Rhone Glacier would otherwise take the whole page.
    heights = [min(height / width, 1.6) for height, width in shapes]
    size = panels.FIGURE_WIDTH, 2.2 * sum(heights) + 0.6
    figure, rows = plt.subplots(len(heights), 3, figsize=size, height_ratios=heights)
    for glacier, axes in zip(GROUPS["real"], rows, strict=True):
        year = select_last_year(glacier)
        maps = {
            "Horn-Schunck, last year": map_selection(year, None, *SETTINGS[0]),
            "pretrained RAFT, last year": map_selection(year, load_pretrained()),
            "the stack of all years": open_case(glacier).reference,
        }
        speeds = [np.hypot(each.vx.values, each.vy.values) for each in maps.values()]
        limit = np.nanquantile(speeds[-1], 0.99)
        for axis, speed, each in zip(axes, speeds, maps.values(), strict=True):
            picture = axis.imshow(speed, panels.SPEED, vmin=0, vmax=limit)
            if "flags" in each:
                is_flagged = np.isfinite(speed) & ~is_trusted(each["flags"])
                axis.contourf(is_flagged, [0.5, 1], colors="none", hatches=["////"])
            axis.set(xticks=[], yticks=[], facecolor=panels.NO_VALUE)
        axes[0].set_ylabel(glacier.title())
        figure.colorbar(picture, ax=axes, label="speed (m/yr)", extend="max")
    for axis, title in zip(rows[0], maps, strict=True):
        axis.set_title(title)
    figure.supxlabel(f"Hatched ice is flagged. The stack shows what is scored. {CREDIT}", size=8)
    return figure


@panels.styled()
def main() -> None:
    """Run the command line."""
    warnings.simplefilter("ignore", UserWarning)  # the scenes have no stable ground
    for name, plot in {"curves": plot_curves, "features": plot_features, "maps": plot_maps}.items():
        save_picture(plot(), PUBLISHED / f"transfer-{name}.png")


if __name__ == "__main__":
    main()
