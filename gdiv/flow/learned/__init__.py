"""The learned solver: a search, and then least squares whose weights small networks predict."""
