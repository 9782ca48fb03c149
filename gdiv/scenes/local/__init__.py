"""The user's own images: a pair, a folder or a stack."""
