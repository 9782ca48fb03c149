name: conda and Binder

on:
  push:
    branches: [main]
    paths: [pyproject.toml, constraints.txt, environment.yml, "binder/**", gdiv/base/safe_writing.py, .github/workflows/binder.yml]
  pull_request:
    paths: [pyproject.toml, constraints.txt, environment.yml, "binder/**", gdiv/base/safe_writing.py, .github/workflows/binder.yml]
  schedule:
    - cron: "0 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  conda:
    name: conda env create
    runs-on: ubuntu-24.04 # later images have no conda
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - run: |
          "$CONDA/bin/conda" env create --file environment.yml
          "$CONDA/bin/conda" run --no-capture-output --name gdiv gdiv run synthetic --profile smoke

  binder:
    name: Binder's image
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version-file: .python-version
      - run: python -m pip install --constraint constraints.txt jupyter-repo2docker
      - name: refuse to rename a folder of an image, as OverlayFS does by default
        run: echo N | sudo tee /sys/module/overlay/parameters/{metacopy,redirect_dir}
      - run: jupyter-repo2docker --no-run --image-name gdiv --user-id 1000 --user-name reader .
      - run: docker run --rm gdiv python -m pip check
      - name: the image has the finished demo
        run: test "$(docker run --rm gdiv bash binder/demo | grep -c 'up to date')" = 8
      # Binder gives 2 GB of memory.
      - name: notebooks replace stores that lie in the image
        run: |
          for step in "03_horn_schunck_labels.ipynb -p filter none" "07_maps_and_products.ipynb -p packed True"; do
            docker run --rm --memory 2g gdiv sh -c "papermill --cwd notebooks notebooks/$step /tmp/executed.ipynb"
          done
      - run: docker run --rm --memory 2g gdiv gdiv run synthetic --profile smoke
