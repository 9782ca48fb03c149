# conda env create -f environment.yml
# The versions are those of pyproject.toml. Exact ones for pip are in constraints.txt.
name: gdiv
channels:
  - conda-forge
dependencies:
  - python=3.14
  - pip
  - affine>=3
  - aiohttp>=3.11
  - bokeh>=3.8
  - cartopy>=0.24.1
  - charset-normalizer>=3.4
  - click>=8.1.8
  - dask>=2025.1
  - distributed>=2025.1
  - filelock>=3.25
  - fsspec>=2025.1
  - geopandas>=1.1
  - holoviews>=1.20
  - hvplot>=0.11.2
  - ipykernel>=6.29.5
  - jupyterlab>=4.3
  - lazy-loader>=0.4
  - libgdal-jp2openjpeg # conda's rasterio reads neither JPEG 2000 nor netCDF without these two
  - libgdal-netcdf
  - matplotlib-base>=3.10
  - nbclient>=0.10.2
  - netcdf4>=1.7.2
  - numba>=0.61.2,<0.69
  - numcodecs>=0.14
  - numpy>=2.1.3
  - odc-geo>=0.4.8
  - openpyxl>=3.1.5
  - pandas>=2.2.3,<3
  - papermill>=2.7
  - planetary-computer>=1
  - pooch>=1.8.2
  - pyarrow>=21
  - pydantic>=2.11
  - pygments<3
  - pyproj>=3.7
  - pystac-client>=0.8.5
  - pystac>=1.12.2
  - pytorch>=2.6
  - pyyaml>=6.0.2
  - rasterio>=1.4.4
  - requests>=2.32.4
  - rioxarray>=0.18.2
  - safetensors>=0.5
  - scipy>=1.15
  - shapely>=2.1
  - threadpoolctl>=3.5
  - tqdm>=4.67
  - urllib3>=2
  - xarray>=2026.9
  - zarr>=3.1.6
  - pip:
      # gdiv itself, relative to this file. With it come opencv-python-headless and stackstac.
      - -e .[study]
