"""Training of the networks that ship with gdiv; not part of a study."""
