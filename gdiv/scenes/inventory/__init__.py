"""From the name, the identifier or the position of a glacier to its outline."""
