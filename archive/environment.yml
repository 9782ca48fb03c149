# Servers of `make archive`: a STAC API with its database, and a web server for the images.
name: gdiv-archive
channels:
  - conda-forge
dependencies:
  - python=3.14
  - pip
  - nginx
  - postgis
  - postgresql
  - pip:
      - pypgstac[psycopg]==0.10.0
      - stac-fastapi.pgstac[server]==7.2.0
