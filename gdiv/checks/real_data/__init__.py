"""Real scenes and surveys, which are downloaded from their public originals."""
