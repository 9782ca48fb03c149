"""The record of the finished steps of a glacier, from which a region resumes."""

from collections.abc import Callable
from typing import Any

from gdiv.jobs.output_folder import CHECKSUMS, check_outputs
from gdiv.jobs.replaced import Replaced
from gdiv.region.plan import PRODUCTS, SUMMARY
from gdiv.stack import STACK
from gdiv.study.stored.results import find_damage, locate, measure_size, record_step, recorded_sizes
from gdiv.study.stored.run_record import RECIPE, SHARED, read_run, write_run
from gdiv.study.study import Study

#: Results that the step of a stack stores together.
STACK_RESULTS = ("items", "scenes", "cube", "masks", STACK)


class Ledger:
    """Finished steps of a study, recorded like notebooks, for `gdiv check`."""

    def __init__(self, study: Study, recipe: str, is_outdated: bool = False) -> None:
        self.study = study
        self.replaced = Replaced(study.folder)
        self.past = read_run(study.folder)
        self.state: dict[str, Any] = {RECIPE: recipe, SHARED: self.past.get(SHARED, {})}
        self.changed = is_outdated or self.past.get(RECIPE) != recipe
        recorded = recorded_sizes(study.folder)
        # The record of an earlier release may lack results that a stack would overwrite.
        earlier = dict.fromkeys([*recorded, *self._stack_files(), SUMMARY])
        if self.changed and self.replaced.set_aside(earlier):
            print(f"the inputs or methods have changed; results are kept in {self.replaced.name}")
        # Before a step is repeated, which makes the record forget those after it.
        self.damage = {} if self.changed else find_damage(study.folder, recorded)
        self.replaced.set_aside(self.damage)

    def run(self, name: str, step: Callable[[], None]) -> None:
        """Run a step unless its results exist undamaged and no earlier step was repeated."""
        folder = self.study.folder
        recorded = self.past.get(name, {}).get("measures", {})
        if recorded and self.damage.keys().isdisjoint(recorded) and not self.changed:
            self.state[name] = self.past[name]
            return
        self.changed = True
        # Forget this step and those after it, so that an interrupted call repeats them.
        write_run(folder, self.state)
        (folder / SUMMARY).unlink(missing_ok=True)
        step()
        saved = recorded_sizes(folder)  # `Study.save` has hashed them already
        results = {
            path: saved.get(path) or measure_size(locate(folder, path))
            for path in self._results(name)
        }
        record_step(folder, self.state, name, {"measures": results})

    def _stack_files(self) -> list[str]:
        return [f"data/{self.study.path(name).name}" for name in STACK_RESULTS]

    def _results(self, name: str) -> list[str]:
        if name == STACK:
            has_twin = (self.study.folder / "twin").exists()
            return [*self._stack_files(), *(["twin"] if has_twin else [])]
        written = [*check_outputs(self.study.folder / PRODUCTS), CHECKSUMS]
        return [SUMMARY, *(f"{PRODUCTS}/{file}" for file in written)]
