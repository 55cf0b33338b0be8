"""Whether the cost of a message, its WAL and its rows stay level in one long-lived entity."""
import subprocess
import sys
from contextlib import closing
from statistics import median
from time import monotonic, sleep

import psycopg

import measure
from queen_broker import App
from report import print_table, verdict
from servers import Failure, Server, process, wait_until
from systems import PYTHON_WORKERS, call

QUEUE = "entity"
BURST = 500  # messages; half of what a job may have unread
MAX_GROWTH = 0.2  # from the second tenth of the messages to the last
SINGLE_MESSAGES = 1500  # an entity remembers the ids of 1,000
PAUSE = 0.03  # seconds after a reply, in which the entity continues and is suspended again
_ROWS = """SELECT (SELECT count(*) FROM queen.job_steps) + (SELECT count(*) FROM queen.mailboxes)
                  + (SELECT count(*) FROM queen.jobs)"""


def report(broker: Server, database: Server, messages: int) -> None:
    _report_bursts(broker, database, messages)
    _report_single_messages(broker, database)


def _report_single_messages(broker: Server, database: Server) -> None:
    """Each message wakes the entity, which runs one step and continues."""
    command = [sys.executable, str(PYTHON_WORKERS / "chat.py"), broker.url, "chat"]
    fifths, size = [], SINGLE_MESSAGES // 5
    with closing(App(broker.url)) as app, process(command, subprocess.PIPE) as worker, \
            psycopg.connect(database.url, autocommit=True) as connection:
        def totals() -> list[float]:
            [[wal]] = connection.execute("SELECT pg_current_wal_lsn() - '0/0'").fetchall()
            return [measure.cpu(broker.pid, database.pid), measure.cpu(worker.pid), float(wal)]

        start = app.workflow(queue="chat", name="chat", remote=True)(lambda: None).call()
        for first in range(0, SINGLE_MESSAGES, size):
            before, waits = totals(), []
            for n in range(first, first + size):
                began = monotonic()
                app.job("chat", "j").send("n", n, start=start)
                if not worker.stdout or worker.stdout.readline() != b"%d\n" % n:
                    raise Failure(f"the entity has not received message {n}")
                waits.append(monotonic() - began)
                sleep(PAUSE)
            costs = [(end - begin) / size for begin, end in zip(before, totals())]
            fifths.append([*costs, median(waits)])
    target = verdict("level", fifths[-1][2] <= fifths[0][2] * (1 + MAX_GROWTH))
    print_table(["Single messages", "Server CPU", "Worker CPU", "WAL", "Median wait", "Target"],
                [[f"{size * (n + 1):,}", f"{server * 1000:.2f} ms", f"{own * 1000:.2f} ms",
                  f"{wal / 1000:.1f} kB", f"{wait * 1000:.1f} ms", target if n == 4 else ""]
                 for n, (server, own, wal, wait) in enumerate(fifths)])


def _report_bursts(broker: Server, database: Server, messages: int) -> None:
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
