"""Solve a stack of any size block by block, here or on a cluster, and keep the blocks on disk."""

import logging
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from gdiv.base.errors import InputError
from gdiv.base.parallel import (
    counting_blocks,
    return_freed_memory,
    single_blas_thread,
    stream_tasks,
)
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.windows import Window, meet
from gdiv.stack.checkpoints import list_blocks, name_block, read_block, write_block
from gdiv.stack.layout import Place, place_blocks
from gdiv.stack.one_block import Block, solve_block
from gdiv.stack.preparation import Problem
from gdiv.stack.screening import Losses, ScreenedCube, cut_window, read_scenes

report = logging.getLogger(__name__).info


class Part:
    """The input of a block. Dask does not look into it, so only its own task reads its pixels."""

    def __init__(self, scenes: ScreenedCube, window: Window) -> None:
        self.images = cut_window(scenes.images, window)
        self.read = scenes.take(window)
        self.screen = scenes.screen
        self.ice = scenes.ice[window]
        self.stable = scenes.stable[window]
        self.losses = Losses()  # known after `load`

    def load(self) -> tuple[Image, Mask, Mask]:
        """Read the scenes without their copies, and keep no reference to them."""
        images = self.read.pop() if self.read else read_scenes(self.images)
        images, self.losses = self.screen.apply(images, self.ice, self.stable)
        return images, self.ice, self.stable


class Blocks:
    """The solved blocks of some scenes, which may be lazy.

    With a `folder`, they stay there, and only missing ones are solved. The client stores them, so
    workers need no access to it.
    """

    def __init__(self, scenes: ScreenedCube, problem: Problem, folder: Path | None) -> None:
        places = place_blocks(scenes.ice, *scenes.images.shape[:2])
        stored = list_blocks(folder) if folder else {}
        work = partial(_solve_missing, problem, set(stored) if folder else None)
        parts = (Part(scenes, place.window) for place in places)
        if len(places) > 1:
            report(f"solving {len(places)} blocks")
        kept: dict[int, Block | Path] = {}
        self.losses = Losses()
        solved = counting_blocks(stream_tasks(work, parts, "stack"), len(places), "the stack")
        for done, (number, result) in enumerate(solved, 1):
            name, block, losses = result
            self.losses = self.losses.plus(losses)
            if name in stored:
                kept[number] = stored[name]
            elif block is not None:
                path = write_block(folder, name, block) if folder else None
                kept[number] = path if path and len(places) > 1 else block
            if name in stored or len(places) > 1:
                state = "reused from an earlier run" if name in stored else "solved"
                report(f"block {done} of {len(places)} is {state}")
        #: Places of the blocks that have a solution, in an order that no worker changes.
        self.places = [places[number] for number in sorted(kept)]
        self._kept = [kept[number] for number in sorted(kept)]

    def __iter__(self) -> Iterator[Block]:
        return map(_load, self._kept)

    def over(self, window: Window) -> Iterator[tuple[Place, Block]]:
        """Read the blocks that reach into a window."""
        for place, kept in zip(self.places, self._kept, strict=True):
            if meet(place.window, window):
                yield place, _load(kept)


def _load(kept: Block | Path) -> Block:
    block = read_block(kept) if isinstance(kept, Path) else kept
    if block is None:
        raise InputError(f"the solved block {kept} was removed or damaged; repeat the command")
    return block


def _solve_missing(
    problem: Problem, stored: set[str] | None, part: Part
) -> tuple[str, Block | None, Losses]:
    """Name a block, and solve it unless it is stored. Without a store it needs no name."""
    with single_blas_thread():  # on busy cores, its threads spin for longer than they work
        # The list hands over the only reference, so that the solver can free the bands.
        loaded = [part.load()]
        name = "" if stored is None else name_block(problem, *loaded[0])
        if stored and name in stored:
            return name, None, part.losses
        return_freed_memory()  # of the threads that have read the scenes
        block = solve_block(problem, loaded.pop())
    return_freed_memory()
    return name, block, part.losses
