name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "0 3 * * 1" # Monday: new versions of packages appear without a commit here
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  lint:
    name: pre-commit
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - run: pipx run pre-commit==4.7.0 run --all-files --show-diff-on-failure

  # With the real data: a selection for every push, and every check weekly.
  all:
    name: checks on Linux
    runs-on: ubuntu-24.04 # later images have no conda
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version-file: .python-version
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: ~/.cache/gdiv/originals # their host limits anonymous downloads
          key: originals-${{ hashFiles('gdiv/checks/originals.csv') }}
      - run: PATH="$PATH:$CONDA/bin" bash ".ci/$CHECKS"
        env:
          CHECKS: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 'run' || 'all' }}

  real:
    name: the whole study on real ice, from files and through a server
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version-file: .python-version
      - run: PATH="$PATH:$CONDA/bin" make real data archive PROFILE=smoke

  # The versions of constraints.txt on the other systems.
  test:
    name: checks on ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version-file: .python-version
          cache: pip
          cache-dependency-path: constraints.txt
      - run: make "$GOAL"
        env:
          GOAL: ${{ github.event_name == 'schedule' && 'test-all' || 'test' }}
          PYTHON: python # the one set up above

  # The oldest versions that pyproject.toml allows, and the newest that exist.
  versions:
    name: ${{ matrix.versions }} versions, Python ${{ matrix.python }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        include:
          - versions: oldest
            python: "3.13" # of Colab
            arguments: --resolution=lowest-direct
          - versions: newest
            python: "3.14"
            arguments: --upgrade
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: ${{ matrix.python }}
      - run: python -m pip install --constraint constraints.txt uv
      - run: uv pip install --system "$ARGUMENTS" --editable ".[test]"
        env:
          ARGUMENTS: ${{ matrix.arguments }}
          UV_TORCH_BACKEND: cpu
      - run: python -m pytest -m "not run"
      # Those tests execute no notebook, and `pip install ".[study]"` takes the newest versions.
      - if: ${{ !cancelled() && matrix.versions == 'newest' }}
        run: gdiv run synthetic --profile smoke
