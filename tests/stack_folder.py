"""The small synthetic stack as a folder of scenes with an outline."""

import geopandas as gpd
import rioxarray  # noqa: F401  (registers .rio)
import shapely
from two_layers import make_cube

#: The glacier of `write_folder` in a catalog.
ENTRY = {
    "label": "Test", "country": "", "rgi": "none", "bbox": [9.001, 45.9555, 9.0135, 45.9630],
    "epsg": 32632, "outline": "scenes/outline.geojson", "speed": [0, 80],
    "season": {"start": "07-01", "end": "09-30"}, "pairing": {"rule": "annual"},
    "years": {"train": [2020, 2022], "validation": [2020, 2022]},
}  # fmt: skip


def write_folder(folder, **options):
    """Write the scenes of `make_cube`, their orbits and their outline, and return the folder."""
    folder.mkdir()
    rows = ["file,orbit"]
    for image in make_cube(masked=False, **options).reflectance:
        name = f"scene_{image.time.dt.strftime('%Y%m%d').item()}.tif"
        (10000 * image).astype("uint16").rio.write_crs(32632).rio.to_raster(folder / name)
        rows.append(f"{name},{int(image.orbit)}")
    (folder / "scenes.csv").write_text("\n".join(rows))
    ice = shapely.box(499_000, 5_089_160, 503_000, 5_089_880)
    gpd.GeoSeries([ice], crs=32632).to_file(folder / "outline.geojson")
    return folder
