"""One image of each summer, and the velocity that a matcher of pairs finds between them."""
