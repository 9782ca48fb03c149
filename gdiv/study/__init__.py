"""What the notebooks stand on: a folder of results with one rule, and a loop over papermill."""
