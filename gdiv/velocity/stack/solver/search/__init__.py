"""The search for the velocity from which the solver starts."""
