"""`Study`: the one object through which notebooks read inputs and write results.

Every read and write is logged, so that a run can find the notebooks that are out of date. The
methods are in ``bases``, one file for each job.
"""

from dataclasses import dataclass

from gdiv.study.bases.stack_product import StudyProducts


@dataclass(frozen=True, repr=False)
class Study(StudyProducts):
    """A run of the study, opened by `gdiv.open_study`: its facts, results, claims and products.

    Attributes
    ----------
    key, profile_key : str
        Names of the glacier and the profile in the catalog.
    source_name : str
        Source as given by the user; empty for the default.
    folder : Path
        Folder of the run.
    glacier : Glacier
    profile : Profile
    source : Source
        The catalog entries.
    """
