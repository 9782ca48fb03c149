"""The stack or the pair of one glacier, from its name or its files to a folder of results."""
