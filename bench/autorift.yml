# make .venv/autorift: autoRIFT, the feature tracking of ITS_LIVE, for the comparison of methods.
# It needs an older NumPy than gdiv.
channels:
  - conda-forge
dependencies:
  - autorift=1.5
  - numpy<1.24
