# Run these hooks before each commit: pre-commit install
# Revisions of tools that constraints.txt names too are equal to its versions.
ci:
  autofix_commit_msg: "Apply the fixes of pre-commit"
  autoupdate_commit_msg: "Update the pre-commit hooks"
  autoupdate_schedule: monthly

# Published results are stored as the commands wrote them.
exclude: ^results/published/

repos:
  - repo: https://github.com/pre-commit/pre-commit-hooks
    rev: v6.0.0
    hooks:
      - id: check-added-large-files
        args: [--maxkb=6000]
      - id: check-ast
      - id: check-case-conflict
      - id: check-executables-have-shebangs
      - id: check-json
      - id: check-merge-conflict
      - id: check-shebang-scripts-are-executable
        exclude: ^\.ci/environment$ # make runs it with sh
      - id: check-symlinks
      - id: check-toml
      - id: check-yaml
      - id: debug-statements
      - id: end-of-file-fixer
      - id: mixed-line-ending
        args: [--fix=lf]
      - id: trailing-whitespace

  - repo: https://github.com/pre-commit/pygrep-hooks
    rev: v1.10.0
    hooks:
      - id: python-check-blanket-noqa
      - id: python-use-type-annotations

  - repo: https://github.com/astral-sh/ruff-pre-commit
    rev: v0.17.9
    hooks:
      - id: ruff-check
        args: [--fix, --show-fixes]
      - id: ruff-format
        types_or: [python, pyi, jupyter, markdown]

  - repo: https://github.com/pre-commit/mirrors-mypy
    rev: v2.5.0
    hooks:
      - id: mypy
        # Options are in pyproject.toml. The hook has none of the libraries that these two need.
        args: [--no-warn-unused-ignores, --allow-untyped-decorators]
        pass_filenames: false
        additional_dependencies: [pydantic==2.14.4] # its plugin checks the catalog

  - repo: https://github.com/numpy/numpydoc
    rev: v1.11.0
    hooks:
      - id: numpydoc-validation # all options are in pyproject.toml
        files: ^gdiv/

  - repo: https://github.com/codespell-project/codespell
    rev: v2.4.3
    hooks:
      - id: codespell

  - repo: https://github.com/kynan/nbstripout
    rev: 0.9.2
    hooks:
      - id: nbstripout # keeps the kernelspec, which papermill needs
        args: [--unix-newlines]

  - repo: https://github.com/zizmorcore/zizmor-pre-commit
    rev: v1.32.0
    hooks:
      - id: zizmor
