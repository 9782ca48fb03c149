"""Velocity from displacement: pairs, mosaics, errors, time series, stacks and products."""
