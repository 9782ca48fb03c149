"""Read single files: rasters and their bands, tables and dates."""
