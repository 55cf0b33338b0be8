"""Collects the site's contents: docs/, and every file that a link reaches."""

import posixpath
import re
from pathlib import Path

from mkdocs.exceptions import PluginError

from manual.document import Document, Link, literal

IMAGES = (".png", ".svg", ".jpg")


def listing(path: str, text: str) -> str:
    """Makes a page of a file such as nginx.conf, which a browser would download."""
    fence = "```" + max(re.findall("`+", text), default="")
    return f"# {literal(path)}\n\n{fence}{Path(path).suffix[1:]}\n{text.rstrip()}\n{fence}\n"


def address(path: str) -> str:
    """Returns the place in the site of a file in the repository."""
    path = path.removeprefix("docs/") if path.startswith("docs/") else f"source/{path}"
    if posixpath.basename(path) == "README.md":
        return path.removesuffix("README.md") + "index.html"
    return path if path.endswith(IMAGES) else path.removesuffix(".md") + ".html"


class Contents:
    """Names pages and images by their paths in the repository. Every link has a target."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.images: set[str] = set()
        texts = {str(file.relative_to(root)): file.read_text()
                 for file in sorted(root.glob("docs/**/*.md"))}
        self.pages = {path: Document(path, text) for path, text in texts.items()}
        for page in list(self.pages.values()):
            self._follow_links(page)

    def _follow_links(self, page: Document) -> None:
        for link in page.links():
            if link.path not in self.pages:
                self._add(link, page)
            if link.anchor and link.path in self.pages and not any(
                    heading.anchor == link.anchor for heading in self.pages[link.path].headings):
                raise PluginError(f"{page.path}: {link.path} has no heading #{link.anchor}")

    def _add(self, link: Link, origin: Document) -> None:
        path, file = link.path, self.root / link.path
        if path.startswith(("../", "/")) or not file.is_file():
            raise PluginError(f"{origin.path}: {path} is not a file in the repository")
        if path.endswith(IMAGES):
            self.images.add(path)
            return
        text = file.read_text()
        self.pages[path] = Document(path, text if path.endswith(".md") else listing(path, text))
        self._follow_links(self.pages[path])
