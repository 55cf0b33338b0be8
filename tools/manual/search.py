"""Prepares the theme's search for use without a server."""

import json
from pathlib import Path

from manual.contents import address
from manual.navigation import Entry


def write_script(site: Path, entries: list[Entry]) -> None:
    """Moves the index and the worker into a script, because file:// can load neither directly."""
    file = site / "search/search_index.json"
    index = json.loads(file.read_text())
    file.unlink()

    searched = {address(path) for entry in entries for path in (entry.path, *entry.children)}
    index["docs"] = [doc for doc in index["docs"] if doc["location"].split("#")[0] in searched]
    # The theme ranks a page by this title, but displays its first heading.
    summaries = {address(entry.path): entry.summary for entry in entries}
    for doc in index["docs"]:
        if summary := summaries.get(doc["location"]):
            doc["title"] += f" {summary}"

    # The theme does not split a query as it splits the pages, so `transform` does.
    separator = json.dumps(index["config"]["separator"])
    [worker] = site.glob("assets/javascripts/workers/search.*.min.js")
    (site / "search/offline.js").write_text(f"""var __search = {{
  index: Promise.resolve({json.dumps(index)}),
  transform: (query) => query.split(new RegExp({separator})).join(' ').trim(),
  worker: URL.createObjectURL(
    new Blob([{json.dumps(worker.read_text())}], {{ type: 'text/javascript' }})),
}};
""")
