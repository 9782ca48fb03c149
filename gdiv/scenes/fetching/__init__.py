"""The scenes of a stack from an archive: their season, grid, choice, cost and cache."""
