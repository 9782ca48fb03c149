"""A result in m/yr: its flags and years, the quantities that follow from it, and its files."""

#: Programs and formats of ``gdiv export``, with the default name of each export.
TARGETS = {"netcdf": "velocity.nc", "igm": "igm.nc", "oggm": "oggm.nc", "qgis": "qgis"}
#: File by which an export for QGIS is recognised.
SPEED_STYLE = "v.qml"
