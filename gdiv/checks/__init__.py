"""Compare velocities with the truth, with stakes and with other maps."""
