"""The stack: one velocity for all scenes at once, a variational flow of the Horn-Schunck kind.

**The equation is at the top of `solver.py`.** In short, each scene is a layer that moves with the
ice, plus a layer that stays in place, plus noise. `docs/stack.md` explains it without the code.

The files act in this order:

1. `product.py` takes the cube, and `two_scenes.py` a pair. `screening.py` drops empty dates and
   copies, `layout.py` divides the ice, and `blocks.py` solves or resumes each block.
2. `one_block.py` runs the stages of the method, which are in:

   - `covers.py`, `pairing.py`, `seasons.py`, `scene_contrast.py`: the scenes and their pairs;
   - `registration.py`, `drift.py`: the shift of each scene, and the false motion of each orbit;
   - `search.py`, `reach.py`: the velocity from which the solver starts;
   - `solver.py`: Gauss-Newton steps, on the fit of one pair (`two_layers.py`), the weights of all
     pairs (`fitting.py`), the prior (`prior.py`) and the change in time (`speed_in_time.py`);
   - `assessment.py`, `ambiguity.py`, `false_motion.py`, `variances.py`: flags and errors;
   - `events.py`, `history.py`, `within_season.py`: surges, years, seasons and months.

3. `averaging.py` and `assembly.py` join the blocks into maps in m/yr. `verdict.py` and `summary.py`
   state the result in words, and `summer_textures.py` averages the summers for the report.

The manual's page ends with the terms that these files use, such as cell, patch, main pairs and
support. Within a block, velocities are in pixels per year, to the right and down.
"""

__all__ = ["STACK"]

#: Name of the method, as in the attribute ``matcher`` of a result.
STACK = "stack"
