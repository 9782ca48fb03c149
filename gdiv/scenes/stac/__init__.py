"""Search archives of scenes, parse their STAC items and load their assets."""
