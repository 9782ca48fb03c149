"""Run the notebooks of a study with papermill, and only those that are out of date."""
