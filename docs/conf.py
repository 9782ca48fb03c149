"""The site: executed notebooks, results and documentation, in plain HTML that needs no network.

`make site` builds it. The main reading is the published study of the Rhone Glacier. The interactive
map and a second set of notebooks come from the run ``-D study=FOLDER``.
"""

import json
import os
import re
import shutil
from functools import cache
from pathlib import Path

from docutils.nodes import SkipNode
from docutils.utils.math.latex2mathml import tex2mathml
from sphinx.domains.python import PyObject

import gdiv

#: Lines in which a running notebook reports its progress.
PROGRESS = re.compile(r"^(published |.*%\|).*\n?", re.MULTILINE)
#: Starts of the links from a notebook to a page of the manual, and to a published notebook.
DOCS_LINK = re.compile(r"\]\((\.\./)+docs/")
PUBLISHED_LINK = re.compile(r"\]\((\.\./)+results/published/")
#: Target of a link to a Markdown file, and of a directive that includes one.
PAGE_LINK = re.compile(r"(?<=\]\()[\w./-]+\.md")
INCLUDED = re.compile(r"^```\{include\} (\S+)", re.MULTILINE)
#: Size of a bracket in LaTeX. Docutils lacks these commands, and MathML chooses the size itself.
BRACKET_SIZE = re.compile(r"\\[bB]igg?[lr]?(?![a-zA-Z])")

project = "gdiv"
author = "The gdiv developers"
copyright = author
release = gdiv.__version__
extensions = [
    "myst_nb",
    "sphinx.ext.autodoc",
    "sphinx.ext.autosummary",
    "sphinx.ext.napoleon",
    "sphinxcontrib.bibtex",
]
exclude_patterns = ["_build", "_templates"]
templates_path = ["_templates"]
bibtex_bibfiles = ["references.bib"]
bibtex_default_style = "plain"
bibtex_reference_style = "author_year"
autosummary_generate = True
autosummary_imported_members = False
myst_enable_extensions = ["dollarmath"]
myst_heading_anchors = 3
nb_execution_mode = "off"
nb_ipywidgets_js = {}  # there are no widgets; the defaults are links to the web
nb_merge_streams = True
default_role = "literal"
autodoc_member_order = "bysource"
autodoc_typehints = "none"  # the docstrings have them
autodoc_use_type_comments = False  # there are none, and looking for them takes time
autodoc_preserve_defaults = True  # as they are written: some are local paths
napoleon_google_docstring = False
napoleon_use_ivar = True  # the attributes of a class are a list, beside its documented members
html_theme = "sphinx_book_theme"
html_title = "gdiv"
html_static_path = ["gdiv.css", "gdiv.js"]
html_css_files = ["gdiv.css"]
html_js_files = ["gdiv.js"]
html_copy_source = False
html_search_scorer = str(Path(__file__).with_name("search_order.js"))
html_theme_options = {
    "use_download_button": False,
    "use_fullscreen_button": False,
    "show_toc_level": 2,
    # Each page lists only the pages beside it; listing all doubles the time of a build.
    "collapse_navbar": True,
    "navbar_persistent": [],  # the sidebar has the search field
}


def setup(app):
    """Connect the functions below to Sphinx."""
    app.add_config_value("study", "../runs/synthetic-demo", "env")
    app.connect("config-inited", copy_study)
    app.connect("source-read", link_notebooks)
    app.connect("source-read", link_included_pages)
    # Formulas as MathML, which browsers draw themselves; MathJax would be fetched from the web.
    app.add_html_math_renderer("mathml", (inline_formula, None), (formula, None))
    app.config.html_math_renderer = "mathml"
    next(field for field in PyObject.doc_field_types if field.name == "variable").label = "Fields"


def copy_study(app, config):
    """Copy the published notebooks, and the notebooks and map of the run, beside the sources."""
    here, study = Path(app.srcdir), Path(app.srcdir, config.study)
    if not (study / "products" / "stack" / "map.html").exists():
        raise SystemExit(f"{study} contains no finished study; run one first: make study")
    for name in ("api", "notebooks", "run"):  # pages of renamed items would remain
        shutil.rmtree(here / name, ignore_errors=True)
    # A notebook that has not run, such as that of the experiments, is shown without outputs.
    stored = here.parent / "notebooks"
    copy_notebooks([stored, here.parent / "results/published/notebooks"], here / "notebooks")
    copy_notebooks([stored, study / "notebooks"], here / "run")
    (here / "extra").mkdir(exist_ok=True)
    shutil.copy(study / "products" / "stack" / "map.html", here / "extra" / "map.html")
    config.html_extra_path = ["extra"]


def copy_notebooks(sources, target):
    """Copy the notebooks of some folders into a new one; the last folder that has a name counts."""
    target.mkdir()
    paths = {path.name: path for source in sources for path in source.glob("*.ipynb")}
    for name, path in paths.items():
        notebook = json.loads(path.read_text(encoding="utf-8"))
        for cell in notebook["cells"]:
            tidy_cell(cell)
        (target / name).write_text(json.dumps(notebook), encoding="utf-8")


def tidy_cell(cell):
    """Adapt a cell to the site: fix its links, fold the parameters, and drop progress."""
    cell["source"] = PUBLISHED_LINK.sub("](../", DOCS_LINK.sub("](../", "".join(cell["source"])))
    if "parameters" in cell["metadata"].get("tags", []):
        cell["metadata"]["tags"].append("hide-input")
        cell["metadata"]["mystnb"] = {"code_prompt_show": "Show the parameters"}
    if outputs := cell.get("outputs"):
        for output in outputs:
            if output["output_type"] == "stream":
                output["text"] = PROGRESS.sub("", "".join(output["text"])).strip()
        cell["outputs"] = [output for output in outputs if output.get("text", True)]


def link_notebooks(app, name, source):
    """Link to the executed notebooks, which are copied beside the pages, not to the stored ones."""
    if name.rpartition("/")[0] in ("", "howto"):
        source[0] = source[0].replace("../notebooks/", "notebooks/")
    source[0] = source[0].replace("../results/published/notebooks/", "notebooks/")


@cache
def find_including_pages(folder):
    """Find the page of the site for each file of the repository that one includes."""
    return {
        (page.parent / included).resolve(): page
        for page in folder.rglob("*.md")
        for included in INCLUDED.findall(page.read_text(encoding="utf-8"))
    }


def link_included_pages(app, name, source):
    """Link to the page that includes a file. The manual links to the file, which GitHub shows."""
    folder = Path(app.srcdir, name).parent

    def redirect(link):
        page = find_including_pages(Path(app.srcdir)).get((folder / link[0]).resolve())
        return Path(os.path.relpath(page, folder)).as_posix() if page else link[0]

    source[0] = PAGE_LINK.sub(redirect, source[0])


def inline_formula(writer, node):
    """Write an inline formula."""
    writer.body.append(tex2mathml(BRACKET_SIZE.sub("", node.astext())))
    raise SkipNode


def formula(writer, node):
    """Write a formula on lines of its own."""
    mathml = tex2mathml(BRACKET_SIZE.sub("", node.astext()), as_block=True)
    writer.body.append(f'<div class="formula">{mathml}</div>')
    raise SkipNode
