"""Keeps the addresses of pages that have been merged into others."""

import json
from pathlib import Path

from mkdocs.exceptions import PluginError
from mkdocs.utils import get_relative_url

from manual.contents import address
from manual.document import Document

HTTP = "docs/reference/http"
SOURCES = "docs/strategies/sources.md"

# For each old page, the new place of its start ("") and of any heading that went elsewhere.
# Other headings keep their anchors, on the page that has the start.
MOVED = {
    "api/analytics.html": {
        "": f"{HTTP}/analytics.md#routes-status-and-analytics",
        "#views": f"{HTTP}/analytics.md#get-apiv1analyticsview",
    },
    "api/declarations.html": {
        "": f"{HTTP}/workers.md#routes-workers",
        "#declare-options": f"{HTTP}/workers.md#post-apiv1declarations",
        "#stop": f"{HTTP}/workers.md#post-apiv1declarations",
        "#withdraw-options": f"{HTTP}/workers.md#delete-apiv1declarationsqueuename",
        "#declare-schedules": f"{HTTP}/timers.md#post-apiv1timersdeclare",
    },
    "api/fetch.html": {
        "": f"{HTTP}/offsets.md#routes-reading-by-offset",
        "#freed-messages": f"{HTTP}/offsets.md#post-apiv1fetch",
        "#changed-partitions": f"{HTTP}/offsets.md#post-apiv1partitionschanged",
        "#group-positions": f"{HTTP}/offsets.md#post-apiv1consumer-groupspositions",
        "#setting-positions": f"{HTTP}/messages.md#post-apiv1transaction",
    },
    "api/output.html": {
        "": f"{HTTP}/output.md#routes-logs-and-output",
        "#reading": f"{HTTP}/output.md#get-apiv1jobsqueuejobidoutput",
        "#writing": f"{HTTP}/output.md#post-apiv1output",
    },
    "api/steps.html": {
        "": f"{HTTP}/steps.md#routes-steps",
        "#read": f"{HTTP}/steps.md#get-apiv1jobsqueuejobidsteps",
        "#write": f"{HTTP}/steps.md#post-apiv1steps",
        "#late-saves": "docs/internals/worker-contract.md#late-saves",
        "#steps-without-a-value": "docs/internals/worker-contract.md#steps-without-a-value",
        "#wait": "docs/internals/worker-contract.md#wait",
        "#messages": "docs/internals/worker-contract.md#receives",
        "#continue": "docs/internals/worker-contract.md#continue",
        "#entities": f"{HTTP}/steps.md#post-apiv1jobsqueuejobidstartname",
        "#children": f"{HTTP}/steps.md#post-apiv1stepschildren",
        "#repair": f"{HTTP}/jobs.md#post-apiv1jobsqueuejobidretry",
    },
    "api/system.html": {
        "": f"{HTTP}/system.md#routes-system",
        "#switches": "docs/api/admin.md#switches",
        "#identity": f"{HTTP}/identity.md#get-authme",
    },
    "api/traces.html": {"": f"{HTTP}/traces.md#routes-traces"},
    "api/workers.html": {
        "": f"{HTTP}/workers.md#routes-workers",
        "#failure-notices": "docs/api/jobs.md#failure-notices",
        "#start-a-hook": "docs/internals/worker-contract.md#start-a-hook",
        "#worker-reports": f"{HTTP}/workers.md#post-apiv1workers",
    },
    "strategies/fairshare.html": {
        "": f"{SOURCES}#fairshare",
        "#what-is-shared": f"{SOURCES}#fairshare",
        "#how-time-is-counted": f"{SOURCES}#fairshare",
        "#limits": f"{SOURCES}#fairshare",
        "#affinity": "docs/strategies/placement.md#keep-workers-warm",
    },
    "strategies/hotlist.html": {
        "": f"{SOURCES}#hotlist-and-sqlscan",
        "#sqlscan": f"{SOURCES}#hotlist-and-sqlscan",
    },
    "strategies/limits.html": {
        "": f"{SOURCES}#limits",
        "#what-the-limits-cover": f"{SOURCES}#limits",
        "#several-brokers": f"{SOURCES}#limits",
    },
    "strategies/ranked.html": {
        "": f"{SOURCES}#ranked",
        "#limits": f"{SOURCES}#rules-of-ranked-sources",
    },
    "strategies/recordings.html": {
        "": "docs/strategies/what-if.md#record-a-queue",
        "#the-delivery-log": "docs/strategies/what-if.md#record-a-queue",
        "#the-file": "docs/reference/comparisons.md#the-recording-file",
    },
    "strategies/sticky.html": {
        "": f"{SOURCES}#sticky",
        "#when-a-partition-moves": f"{SOURCES}#sticky",
        "#several-brokers": f"{SOURCES}#sticky",
    },
    "workers/ci.html": {"": "docs/workers/testing.md#test-with-a-real-broker"},
    "workers/deploys.html": {"": "docs/workers/options.md#deploy-options-and-schedules"},
    "workers/http.html": {"": "docs/workers/any-language.md#write-a-worker-without-a-library"},
    "workers/queues.html": {
        "": "docs/workers/finding-jobs.md#control-a-queue",
        "#listing-jobs": "docs/workers/finding-jobs.md#control-a-queue",
    },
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
