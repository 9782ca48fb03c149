"""The front page of a study is moved away as soon as a result that it shows is out of date."""

from gdiv.study.stored.lineage import ALTERED, Signer, is_stale, maker_of
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.results import forget_size
from gdiv.study.stored.run_record import read_run, write_run

#: The page, and the result whose record has its inputs.
FRONT_PAGE, PAGE_RESULT = "index.html", "front-page"


def retire_page(replaced: Replaced, signer: Signer | None) -> None:
    """Set the page aside if it is out of date, and have the next run write it again."""
    folder, maker = replaced.folder, maker_of(PAGE_RESULT)
    if not (folder / FRONT_PAGE).exists() or not is_stale(folder, PAGE_RESULT, signer):
        return
    if maker in (state := read_run(folder)):
        state[maker][ALTERED] = True
        write_run(folder, state)
    forget_size(folder, FRONT_PAGE)
    fate = f"is kept in {replaced.name}" if replaced.set_aside([FRONT_PAGE]) else "is removed"
    print(f"note: {FRONT_PAGE} is out of date, and {fate}; notebook {maker} writes it again")
