"""The standard error: its parts, and a network that weighs them in each cell."""
