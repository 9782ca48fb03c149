"""Speeds for the balance flow, which stand in where a solution fails its check."""
