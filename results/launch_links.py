"""Badges of the README that open the notebooks of this fork in Binder, Colab and Codespaces."""

import re
import subprocess
from pathlib import Path

__all__ = ["format_launch_links", "read_origin"]

NOTEBOOK = "notebooks/00_the_study_on_one_page.ipynb"
#: Text in place of the badges, for a repository that is not on GitHub.
NO_BADGES = (
    "The notebooks also run in "
    "[Binder, Colab and Codespaces](docs/install.md#without-an-installation)."
)


def read_origin(folder: Path) -> str:
    """URL of the remote ``origin`` of the checkout that contains a folder; empty if none."""
    command = ["git", "remote", "get-url", "origin"]
    result = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    return result.stdout.strip()


def format_launch_links(origin: str) -> str:
    """Markdown badges for the repository at a GitHub URL; for any other URL, `NO_BADGES`."""
    address = re.search(r"github\.com[:/]+([\w.-]+)/([\w.-]+?)(?:\.git)?/?$", origin)
    if not address:
        return NO_BADGES
    repository = "/".join(address.groups())
    binder = f"https://mybinder.org/v2/gh/{repository}/HEAD?urlpath=lab"
    colab = f"https://colab.research.google.com/github/{repository}/blob/HEAD/{NOTEBOOK}"
    codespaces = f"https://codespaces.new/{repository}"
    installation = f'`%pip install "gdiv[notebooks] @ git+https://github.com/{repository}"`'
    return (
        f"[![Binder](https://mybinder.org/badge_logo.svg)]({binder})\n"
        f"[![Colab](https://colab.research.google.com/assets/colab-badge.svg)]({colab})\n"
        f"[![Codespaces](https://github.com/codespaces/badge.svg)]({codespaces})\n\n"
        f"In Colab, run {installation} first."
    )
