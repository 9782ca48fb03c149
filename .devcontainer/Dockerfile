# docker build --file .devcontainer/Dockerfile --tag gdiv .
# docker run --rm --publish 8888:8888 gdiv      # JupyterLab with the notebooks, at the address that it prints

# What a dev container needs; it makes its own environment from the checkout that is mounted in it.
FROM python:3.14-slim AS tools
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install --yes --no-install-recommends git make \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --create-home --shell /bin/bash --uid 1000 reader \
    && install --directory --owner reader --group reader /study
USER 1000

# The package, its notebooks and their environment.
FROM tools
USER 0
WORKDIR /study
COPY --chown=reader:reader constraints.txt ./
# PyTorch's CPU build, as in .ci/environment. Its dependencies are installed with the others below.
# hadolint ignore=DL3013
RUN pip install --no-cache-dir --no-deps --constraint constraints.txt \
        --index-url https://download.pytorch.org/whl/cpu torch
COPY --chown=reader:reader LICENSE README.md data_catalog.yaml pyproject.toml ./
COPY --chown=reader:reader gdiv gdiv
COPY --chown=reader:reader notebooks notebooks
COPY --chown=reader:reader results results
# Editable, so that the command and the notebooks share the folder runs/.
RUN pip install --no-cache-dir --constraint constraints.txt --editable ".[study]"
USER 1000
EXPOSE 8888
CMD ["jupyter", "lab", "--ip=0.0.0.0", "--no-browser", "notebooks/00_the_study_on_one_page.ipynb"]
