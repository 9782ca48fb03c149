"""The site: executed notebooks, results and documentation, in plain HTML that needs no network.

`make site` builds it. The main reading is the published study of the Rhone Glacier. The interactive
map and a second set of notebooks come from the run ``-D study=FOLDER``.
"""

import inspect
import json
import os
import pkgutil
import re
import shutil
import sys
from collections import defaultdict
from functools import cache
from importlib import import_module
from pathlib import Path

from docutils.nodes import SkipNode
from docutils.utils.math.latex2mathml import tex2mathml
from sphinx import addnodes
from sphinx.domains.python import PyObject

import gdiv

sys.path.insert(0, str(Path(__file__).parent))
from public import public_names

#: Lines in which a running notebook reports its progress.
PROGRESS = re.compile(r"^(saved |published |.*%\|).*\n?", re.MULTILINE)
#: Start of a link from an executed notebook to a page of the manual.
DOCS_LINK = re.compile(r"\]\((\.\./)+docs/")
#: Target of a link to a Markdown file, and of a directive that includes one.
PAGE_LINK = re.compile(r"(?<=\]\()[\w./-]+\.md")
INCLUDED = re.compile(r"^```\{include\} (\S+)", re.MULTILINE)
#: Call that records results. The site folds a cell with one, unless it shows data.
BOOKKEEPING = re.compile(r"study\.record\w*\(")
SHOWS_DATA = re.compile(r"(study\.figure|tabulate)\(")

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
    app.connect("config-inited", write_module_pages)
    app.connect("source-read", link_notebooks)
    app.connect("source-read", link_included_pages)
    app.connect("autodoc-process-signature", drop_empty_signature)
    app.connect("autodoc-skip-member", skip_members)
    app.connect("doctree-read", resolve_types)
    # Formulas as MathML, which browsers draw themselves; MathJax would be fetched from the web.
    app.add_html_math_renderer("mathml", (inline_formula, None), (formula, None))
    app.config.html_math_renderer = "mathml"
    next(field for field in PyObject.doc_field_types if field.name == "variable").label = "Fields"


def copy_study(app, config):
    """Copy the published notebooks, and the notebooks and map of the run, beside the sources."""
    here, study = Path(app.srcdir), Path(app.srcdir, config.study)
    if not (study / "products" / "stack" / "map.html").exists():
        raise SystemExit(f"{study} contains no finished study; run one first: make study")
    for name in ("api", "modules", "notebooks", "run"):  # pages of renamed items would remain
        shutil.rmtree(here / name, ignore_errors=True)
    published = here.parent / "results" / "published"
    copy_notebooks(published / "notebooks", here / "notebooks")
    copy_notebooks(study / "notebooks", here / "run")
    (here / "extra").mkdir(exist_ok=True)
    shutil.copy(study / "products" / "stack" / "map.html", here / "extra" / "map.html")
    config.html_extra_path = ["extra"]


def copy_notebooks(source, target):
    """Copy executed notebooks into a new folder, without papermill's copy of the parameters."""
    target.mkdir()
    for path in sorted(source.glob("*.ipynb")):
        notebook = json.loads(path.read_text(encoding="utf-8"))
        notebook["cells"] = [
            tidy_cell(cell)
            for cell in notebook["cells"]
            if "injected-parameters" not in cell["metadata"].get("tags", [])
        ]
        (target / path.name).write_text(json.dumps(notebook), encoding="utf-8")


def write_module_pages(app, config):
    """Write a page for each module that has public names, with these names alone."""
    folder = Path(app.srcdir, "modules")
    folder.mkdir()
    members = defaultdict(list)
    for module, _, name in (each.rpartition(".") for each in public_names()):
        members[module].append(name)
    del members["gdiv.accessor"]  # a page of the API
    for module, names in members.items():
        directives = (
            f".. autoclass:: {name}\n   :members:"
            if inspect.isclass(getattr(import_module(module), name))
            else f".. autofunction:: {name}"
            for name in names
        )
        parts = [f"{module}\n{'=' * len(module)}", f".. automodule:: {module}", *directives]
        (folder / f"{module}.rst").write_text("\n\n".join(parts) + "\n", encoding="utf-8")


def tidy_cell(cell):
    """Adapt a cell to the site: fix links, fold bookkeeping, drop progress, add alt text."""
    cell["source"] = DOCS_LINK.sub("](../", "".join(cell["source"]))
    tags = cell["metadata"].setdefault("tags", [])
    is_bookkeeping = BOOKKEEPING.search(cell["source"]) and not SHOWS_DATA.search(cell["source"])
    if cell.get("outputs") and not cell["source"]:
        cell["source"] = "pass"  # MyST skips a cell without code, and its outputs too
        tags.append("remove-input")
    elif "finding" in tags:  # its code is the template of its output
        tags.append("remove-input")
    elif "parameters" in tags or is_bookkeeping:
        tags.append("hide-input")
        content = "how the results are recorded" if is_bookkeeping else "the parameters"
        cell["metadata"]["mystnb"] = {"code_prompt_show": f"Show {content}"}
    outputs = cell.get("outputs", [])
    for output in outputs:
        if output["output_type"] == "stream":
            output["text"] = PROGRESS.sub("", "".join(output["text"]))
    if outputs:
        cell["outputs"] = [output for output in outputs if output.get("text", True)]
    pictures = [
        output.get("metadata", {}).get(kind, {})
        for output in outputs
        for kind in ("image/png", "image/jpeg")
    ]
    if descriptions := [picture["alt"] for picture in pictures if "alt" in picture]:
        cell["metadata"]["mystnb"] = {"image": {"alt": "; ".join(dict.fromkeys(descriptions))}}
    return cell


def link_notebooks(app, name, source):
    """Link to the executed notebooks, which are copied beside the pages, not to the stored ones."""
    if "/" not in name:
        source[0] = source[0].replace("](../notebooks/", "](notebooks/")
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


def drop_empty_signature(app, what, name, value, options, signature, returns):
    """Leave out the signature of a class that states no arguments, such as a protocol."""
    return ("", returns) if what == "class" and signature == "(*args, **kwargs)" else None


def skip_members(app, what, name, value, skip, options):
    """Leave out the fields of named tuples, which the docstring lists."""
    return True if "Alias for field number" in (inspect.getdoc(value) or "") else None


def resolve_types(app, doctree):
    """Link the types of parameters to classes of gdiv, and leave their other words alone.

    Sphinx takes every word of a type, such as "shape", for a name that any module may define. Here
    a name is looked up in the module of the docstring, then among the classes of all modules.
    """
    for node in list(doctree.findall(addnodes.pending_xref)):
        if node.get("refdomain") != "py" or node["reftype"] not in ("class", "obj"):
            continue
        name = node["reftarget"].rpartition(".")[2]
        namesake = getattr(sys.modules.get(node.get("py:module")), name, None)
        targets = {_class_path(namesake)} - {""} or _class_paths()[name]
        if len(targets) == 1:
            (node["reftarget"],) = targets
        else:
            node.replace_self(node.children)


def _class_path(value):
    """Full name of a class of gdiv; empty for anything else."""
    ours = isinstance(value, type) and value.__module__.startswith("gdiv.")
    return f"{value.__module__}.{value.__qualname__}" if ours else ""


@cache
def _class_paths():
    """Full names of the classes of gdiv, by name."""
    paths = defaultdict(set)
    for module in pkgutil.walk_packages(gdiv.__path__, "gdiv."):
        if not module.name.endswith("__main__"):
            for name, value in vars(import_module(module.name)).items():
                paths[name] |= {_class_path(value)} - {""}
    return paths


def inline_formula(writer, node):
    """Write an inline formula."""
    writer.body.append(tex2mathml(node.astext()))
    raise SkipNode


def formula(writer, node):
    """Write a formula on lines of its own."""
    writer.body.append(f'<div class="formula">{tex2mathml(node.astext(), as_block=True)}</div>')
    raise SkipNode
