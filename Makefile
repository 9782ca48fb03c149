# The README's commands: `make study` and `make test`. They need Python 3.14 and make, nothing else.
ENV := .venv
# Two single-threaded test processes use the cores better than one with two threads.
ONE_THREAD := OMP_NUM_THREADS=1 NUMBA_NUM_THREADS=1
# Containers often forbid bytecode. Every process would then recompile all packages, which takes six seconds.
export PYTHONDONTWRITEBYTECODE :=
RUN := $(ENV)/$(if $(filter Windows_NT,$(OS)),Scripts,bin)

.PHONY: study real data test test-push test-further test-all archive live results lint lint-types lint-style lint-text constraints site links lab clean help

help:  ## list the commands
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:[^#]*## /\t/' | expand -t 13

# Few pairs, short trainings and a small test; binder/demo has the same options.
STORY := -p max_pairs=4 -p steps=200 -p joint_steps=200 -p test_side=320
# gdiv refuses a parameter that is given twice, so those in OPTIONS are left out here.
OVERRIDDEN = $(foreach word,$(OPTIONS),$(firstword $(subst =, ,$(word)))=%)
study: $(ENV)/study.ready  ## run the study on the synthetic valley glacier
	$(RUN)/gdiv run synthetic $(addprefix -p ,$(filter-out -p $(OVERRIDDEN),$(STORY))) $(OPTIONS)

real: $(ENV)/study.ready  ## download the Rhone Glacier with its GPS surveys (36 MB), and run the study
	$(RUN)/python archive/real.py $(OPTIONS)

data: $(ENV)/study.ready  ## download the real data of the tests (180 MB)
	$(RUN)/python -m gdiv.checks.data_sets

PYTEST = $(ONE_THREAD) $(RUN)/python -m pytest -n 2
test: lint-style  ## run ruff, the quick tests, and the chain from STAC items to a scored map
	$(PYTEST) -m "not further"

test-push: $(ENV)/test.ready  ## run the slow tests of every push: both promises, a study by name, the joint recipe and reruns
	$(PYTEST) -m "further and push" --durations=15

test-further: $(ENV)/test.ready
	$(PYTEST) -m further --durations=30

test-all: test lint test-further  ## also types, the notebooks, hard cases, clusters, the browser, the site and the wheel

# It serves the Rhone Glacier. PROFILE=smoke is shorter. NO_STUDY=1 runs only `gdiv glacier`, and LOADING=1 only the
# notebooks that search and load scenes.
PROFILE := demo
archive: $(ENV)/study.ready $(ENV)/archive/ready  ## run the study and gdiv glacier against a real STAC server on loopback (needs conda)
	$(RUN)/python archive/run.py $(ENV)/archive --profile $(PROFILE) $(if $(NO_STUDY),--no-study) $(if $(LOADING),--loading)

live: $(ENV)/study.ready  ## map and study two surveyed glaciers from the public services, and say which of them work (downloads gigabytes)
	$(RUN)/python archive/live.py --study

results: $(ENV)/test.ready  ## publish `make real` and bench/choices.py in results/published and the README; STUDY=folder selects another
	$(RUN)/python results/publish.py $(if $(STUDY),"$(STUDY)")

lint: $(ENV)/test.ready  ## run linters and type checks
	@$(MAKE) --no-print-directory -j 2 lint-types lint-style lint-text

# Windows lacks some calls. Checking the files that could use them takes seconds instead of minutes.
SYSTEM_CALLS = $$(grep -rlE '^ *(import|from) (os|signal|fcntl|resource|ctypes)\b|sys\.platform' gdiv --include='*.py')
lint-types:
	$(RUN)/mypy
	$(RUN)/mypy --config-file= --platform win32 --warn-unreachable --cache-dir .mypy_cache/windows --follow-imports skip \
		--ignore-missing-imports --no-site-packages $(SYSTEM_CALLS)

lint-style: $(ENV)/test.ready
	$(RUN)/ruff check .
	$(RUN)/ruff format --check .

lint-text:
	$(RUN)/codespell
	$(RUN)/numpydoc lint $$(find gdiv -name '*.py')
	$(RUN)/nbstripout --verify notebooks/*.ipynb

# uv prefers one version for all systems, so the upper bounds for macOS in pyproject.toml would hold back the others.
BEYOND_MACOS := "netcdf4>=1.7.5" "opencv-python-headless>=5.1" "rasterio>=1.5.2"
constraints:  ## regenerate constraints.txt and binder/requirements.txt; UPGRADE=--upgrade also upgrades existing pins
	printf '%s; sys_platform != "darwin"\n' $(BEYOND_MACOS) | \
	uv pip compile pyproject.toml --constraint - --all-extras --universal --python-version 3.14 \
		--no-annotate --quiet --custom-compile-command "make constraints" $(UPGRADE) --output-file constraints.txt
	sh binder/pin

site: study $(ENV)/site.ready  ## build the offline web site in site/
	$(RUN)/sphinx-build -q -W --keep-going -E -b html docs site
	@echo "open site/index.html"

links: $(ENV)/study.ready  ## add this fork's badges for Binder, Colab and Codespaces to the README
	$(RUN)/python results/publish.py --links

# Before the demo has run, `make lab` opens the stored notebooks. JupyterLab starts in the checkout, so that links
# to its pages work, unless the run is elsewhere. PATH is for `!gdiv` in cells. The default manager of
# extensions would contact PyPI.
lab: STUDY := $(if $(wildcard runs/synthetic-demo/notebooks/*.ipynb),runs/synthetic-demo,.)
lab: $(ENV)/study.ready  ## open the executed notebooks in JupyterLab; STUDY=folder selects another run
	@set -- "$(STUDY)"/notebooks/*.ipynb; \
	test -f "$$1" || { echo "STUDY=$(STUDY) is not the folder of a run" >&2; exit 1; }; \
	case "$$(cd "$(STUDY)" && pwd)/" in "$$PWD"/*) root=. ;; *) root="$(STUDY)" ;; esac; \
	PATH="$$PWD/$(RUN):$$PATH" jupyter lab --ServerApp.root_dir="$$root" --LabApp.app_settings_dir="$$PWD/binder" \
		--LabApp.extension_manager=readonly "$$1"

clean:  ## remove the environment and all runs, except for your own files in them
	-for run in runs/*/; do ! { test -f "$$run/study.json" || test -f "$$run/run.json"; } || $(RUN)/gdiv clean "$$run"; done
	rm -rf $(ENV) site jupyter_execute docs/notebooks docs/run docs/extra docs/api

# Optional environments of conda-forge: the servers of `make archive`, and autoRIFT for the comparison.
CONDA := $(firstword $(foreach name,micromamba mamba conda,$(shell command -v $(name))))
$(ENV)/archive/ready: archive/environment.yml | $(ENV)/study.ready
	$(if $(CONDA),,$(error the servers come from conda-forge; install micromamba, mamba or conda, or name it: CONDA=PATH))
	rm -rf $(@D)
	$(CONDA) env create --quiet --yes --prefix "$(CURDIR)/$(@D)" --file $<
	touch $@

$(ENV)/autorift: bench/autorift.yml
	$(or $(CONDA),conda) env create --yes --prefix $@ --file $<

# Each .ready file marks an extra of pyproject.toml as installed in the shared environment; `test` includes the others.
# TORCH=cuda replaces the installed PyTorch with the CUDA build that suits the card.
$(ENV)/%.ready: constraints.txt pyproject.toml .python-version .ci/environment $(if $(filter cu%,$(TORCH)),FORCE)
	sh .ci/environment $(ENV) $*
	touch $@ $(if $(filter test,$*),$(ENV)/study.ready $(ENV)/site.ready)

FORCE:
