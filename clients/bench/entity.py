"""Whether the cost of a message, and the rows of its job, stay level in one long-lived entity."""
import subprocess
import sys
from contextlib import closing
from time import monotonic

import psycopg

import measure
from queen_broker import App
from report import print_table, verdict
from servers import Failure, Server, process, wait_until
from systems import PYTHON_WORKERS, call

QUEUE = "entity"
BURST = 500  # messages; half of what a job may have unread
MAX_GROWTH = 0.2  # from the second tenth of the messages to the last
_ROWS = """SELECT (SELECT count(*) FROM queen.job_steps) + (SELECT count(*) FROM queen.mailboxes)
                  + (SELECT count(*) FROM queen.jobs)"""


def report(broker: Server, database: Server, messages: int) -> None:
    def has_read_all() -> bool:
        return not call(broker, "GET", f"jobs/{QUEUE}/j")["unreadMessages"]

    command = [sys.executable, str(PYTHON_WORKERS / "counter.py"), broker.url, QUEUE]
    tenths, size = [], messages // 10
    with closing(App(broker.url)) as app, process(command, subprocess.DEVNULL) as worker, \
            psycopg.connect(database.url, autocommit=True) as connection:
        handle = app.job(QUEUE, "j")
        start = app.workflow(queue=QUEUE, name="count", remote=True)(lambda: None).call()
        for first in range(0, messages, size):
            began, before, rows = monotonic(), measure.cpu(broker.pid, database.pid, worker.pid), 0
            for n in range(first, first + size):
                handle.send("n", n, start=start)
                if n % BURST == BURST - 1:
                    rows = max(rows, *connection.execute(_ROWS).fetchall()[0])
                    wait_until(has_read_all, "the entity")
            seconds = measure.cpu(broker.pid, database.pid, worker.pid) - before
            tenths.append((size / (monotonic() - began), seconds / size * 1000, rows))
        handle.send("n", None, start=start)
        if (received := handle.result()) != messages:
            raise Failure(f"the entity has received {received} of {messages} messages")
    target = verdict("level", tenths[-1][1] <= tenths[1][1] * (1 + MAX_GROWTH))
    print_table(["After", "Messages/s", "CPU with the worker", "Most rows", "Target"],
                [[f"{size * (n + 1):,}", f"{rate:,.0f}", f"{ms:.2f} ms", str(rows),
                  target if n == 9 else ""] for n, (rate, ms, rows) in enumerate(tenths)])
