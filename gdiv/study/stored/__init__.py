"""The folder of a run: its results, its record, and how they are written."""
