"""Reads the navigation from docs/README.md."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import takewhile

from mkdocs.exceptions import PluginError

from manual.document import Document, plain

INDEX = "docs/README.md"


@dataclass
class Entry:
    section: str
    label: str
    path: str
    summary: str = ""
    children: list[str] = field(default_factory=list)
    group: str = ""


def listed(index: Document) -> Iterator[Entry]:
    """Headings are sections and groups, and links are pages. The next table cell is a summary."""
    section, group = index.title, ""
    yield Entry(section, "Contents", INDEX)
    for at, token in enumerate(index.tokens):
        if token.type == "heading_open":
            heading = plain(index.tokens[at + 1].children or [])
            section, group = (section, heading) if token.tag == "h3" else (heading, "")
        inline = token.children or []
        for position, child in enumerate(inline):
            if child.type != "link_open" or not (link := index.link_of(child)):
                continue
            label = plain(list(takewhile(lambda t: t.type != "link_close", inline[position:])))
            if index.tokens[at - 1].type == "td_open":
                summary = plain(index.tokens[at + 3].children or [])
                yield Entry(section, label, link.path, summary, group=group)
            else:
                yield Entry(section, label[:1].upper() + label[1:], link.path, group=group)


def read(pages: dict[str, Document]) -> list[Entry]:
    """A page that the index omits goes below the listed README that links to it."""
    entries: dict[str, Entry] = {}
    for entry in listed(pages[INDEX]):
        if entry.path not in entries or entry.summary:  # a row counts before a passing mention
            entries.pop(entry.path, None)
            entries[entry.path] = entry
    missing = {path for path in pages if path.startswith("docs/")} - set(entries)
    for entry in entries.values():
        folder = entry.path.removesuffix("README.md")
        for link in pages[entry.path].links():
            if link.path in missing and link.path.startswith(folder):
                missing.remove(link.path)
                entry.children.append(link.path)
    if missing:
        raise PluginError(f"{INDEX} does not list {', '.join(sorted(missing))}")
    return list(entries.values())
