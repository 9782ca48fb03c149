"""Compare velocities with the truth, stakes and ITS_LIVE, and benchmark matchers."""
