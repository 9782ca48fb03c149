"""Compare velocities with stakes, with other maps and with a twin's truth; fetch real data."""
