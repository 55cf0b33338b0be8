"""Keeps the addresses of pages that have been merged into others."""

import json
from pathlib import Path

from mkdocs.exceptions import PluginError
from mkdocs.utils import get_relative_url

from manual.contents import address
from manual.document import Document

# For each old page, the new place of its start ("") and of any heading that went elsewhere.
# Other headings keep their anchors, on the page that has the start.
MOVED = {
    "workers/ci.html": {"": "docs/workers/testing.md#test-with-a-real-broker"},
    "workers/deploys.html": {"": "docs/workers/options.md#deploy-options-and-schedules"},
    "workers/http.html": {"": "docs/workers/any-language.md#write-a-worker-without-a-library"},
    "workers/retries.html": {
        "": "docs/workers/jobs.md#retry-with-backoff",
        "#a-tasks-retries": "docs/workers/jobs.md#retry-with-backoff",
        "#a-queues-options": "docs/workers/options.md#a-queues-options",
    },
}


def write_redirects(site: Path, pages: dict[str, Document]) -> None:
    for old, targets in MOVED.items():
        urls = {}
        for fragment, target in targets.items():
            path, anchor = target.split("#")
            if path not in pages or all(each.anchor != anchor for each in pages[path].headings):
                raise PluginError(f"{old} has moved to {target}, which does not exist")
            urls[fragment] = f"{get_relative_url(address(path), old)}#{anchor}"
        (site / old).write_text(f"""<!doctype html>
<title>Moved</title>
<script>
  const urls = {json.dumps(urls)};
  location.replace(urls[location.hash] ?? urls[''].split('#')[0] + location.hash);
</script>
<a href="{urls['']}">This page has moved.</a>
""")
