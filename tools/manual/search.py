"""Prepares the theme's search for use without a server."""

import json
import re
from pathlib import Path

from mkdocs.exceptions import PluginError

from manual.contents import address
from manual.navigation import Entry

# Factors for a page's score, by the start of its address. They are guesses that pass the questions
# in tests/console/manual.test.mjs.
WEIGHTS = {"workers/": 1.5, "reference/http/": 0.6, "reference/": 0.25,
           "internals/": 0.1, "source/": 0.1, "index.html": 0.1}


def weight(location: str) -> float:
    return next((value for start, value in WEIGHTS.items() if location.startswith(start)), 1)


def with_boosts(worker: str) -> str:
    """Passes each document's boost to lunr, which Debian 12's version of the theme does not."""
    worker, count = re.subn(r"(for\(let (\w+) of \w+\)this\.add\(\2)\)", r"\1,{boost:\2.boost})",
                            worker)
    if count != 1:
        raise PluginError("cannot find where the theme's search adds a document")
    return worker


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
        doc["boost"] = weight(doc["location"])
        if summary := summaries.get(doc["location"]):
            doc["title"] += f" {summary}"

    # The theme does not split a query as it splits the pages, so `transform` does.
    separator = json.dumps(index["config"]["separator"])
    [worker] = site.glob("assets/javascripts/workers/search.*.min.js")
    (site / "search/offline.js").write_text(f"""var __search = {{
  index: Promise.resolve({json.dumps(index)}),
  transform: (query) => query.split(new RegExp({separator})).join(' ').trim(),
  worker: URL.createObjectURL(
    new Blob([{json.dumps(with_boosts(worker.read_text()))}], {{ type: 'text/javascript' }})),
}};
""")
