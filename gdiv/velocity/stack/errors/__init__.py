"""The standard errors and the flags of a solution."""
