"""The findings of notebook 00, with links, for the README and the site."""

from gdiv.study.published import list_findings

__all__ = ["format_findings"]


def format_findings(docs: str) -> str:
    """Numbered list in Markdown; `docs` is the path from the page to the folder of the manual."""
    links = (
        "[the paper and this study](results/paper.md)",
        "[the comparison](results/comparison.md)",
        f"[composites]({docs}composites.md)",
        f"[the stack]({docs}stack.md)",
    )
    findings = zip(list_findings(), links, strict=True)
    return "\n".join(f"{finding} See {link}." for finding, link in findings)
