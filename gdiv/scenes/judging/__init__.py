"""Decide which scenes are used, with a reason for each that is not."""
