"""Runs both libraries at a fixed rate through broker restarts. soak_ledger.py defines the jobs.

The run fails if an effect is missing or repeated, a limit is exceeded, or rows remain after
retention. A run of an hour also fails if the memory or the database grows.
"""
import json
import shutil
import sys
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from statistics import median, quantiles
from time import monotonic, sleep
from typing import Any
from urllib.parse import quote

import psutil
import psycopg

import soak_ledger as jobs
from report import print_table, verdict
from servers import TIMEOUT, Broker, Failure, process
from systems import NODE_WORKERS, PYTHON_WORKERS, call

PERIODS = 6  # the broker restarts in the middle of each
SAMPLES = 20  # in each period
MAX_GROWTH = 0.1  # from the middle third of the run to the last
SLACK_MIB = 4  # statistics and dead rows can add a tenth to a small database
LEVEL_MINUTES = 60  # a shorter run is still filling caches and the hashes of removed messages
LEASE = 60  # seconds; a job may run twice if a restart takes longer
KEY_IDLE = 60  # seconds for which the broker keeps an unused key
DRAIN = 3 * TIMEOUT  # seconds for the last jobs, and for their removal
MIB = 2**20
LOGS = NODE_WORKERS.parent / "soak"
APPLICATIONS = {"TypeScript": ["node", str(NODE_WORKERS / "soaking.mjs")],
                "Python": [sys.executable, str(PYTHON_WORKERS / "soaking.py")]}
MEMORY, DATABASE = "Memory, MiB", "Database, MiB"
_KEYED = "queue_id IN (SELECT id FROM queen.queues WHERE keyed)"
LEFTOVERS = [
    "jobs", "job_steps", "job_children", "job_checks", "notices", "notice_segments", "log_runs",
    "log_leases", "log_timers WHERE recurrence IS NULL", "log_segments", "log_priorities",
    "log_withdrawn", "log_dropped", "log_dlq", "log_staged",
    "log_timer_keys WHERE expires_at < now() - interval '1 minute'",  # also a cancelled job's
    "log_consumers WHERE unfinished > 0 OR lease_expires_at > now()",
    f"log_partitions WHERE {_KEYED}", f"log_partition_keys WHERE {_KEYED}",
    *(f"{table} WHERE partition_id NOT IN (SELECT id FROM queen.log_partitions)"
      for table in ("log_consumers", "log_txns", "log_freed")),
]

Charts = dict[str, dict[str, list[float]]]
"""The samples of each line of each chart."""


class Application:
    """It writes to files, so that a restart of the broker cannot block it on a full pipe."""

    def __init__(self, stack: ExitStack, name: str, plan: dict[str, Any]) -> None:
        self.name = name
        self.ledger = jobs.Ledger(plan["rate"])
        self._log, events = LOGS / f"{name}.log", LOGS / f"{name}.events"
        with events.open("w") as output, self._log.open("w") as log:
            self.child = stack.enter_context(
                process([*APPLICATIONS[name], json.dumps(plan)], output.fileno(), log.fileno()))
        self._events = stack.enter_context(events.open())
        self._unread = ""

    def read_events(self) -> None:
        if self.child.poll() is not None:
            raise Failure(f"{self.name} exited:\n{self._log.read_text()[-2000:]}")
        *lines, self._unread = (self._unread + self._events.read()).split("\n")
        for line in lines:
            self.ledger.record(json.loads(line))


def _query(broker: Broker, statement: str) -> list[tuple[Any, ...]]:
    with psycopg.connect(broker.database.url) as connection:
        return connection.execute(statement.encode()).fetchall()


def _start(stack: ExitStack, broker: Broker, name: str, rate: int, seconds: int) -> Application:
    retention = seconds // (PERIODS * 2)
    options = {"leaseTime": LEASE, **dict.fromkeys(
        ["completedRetentionSeconds", "jobRetentionSeconds", "deadLetterRetentionSeconds",
         "dedupWindowSeconds"], retention)}
    queues = {kind: f"{name.lower()}-{kind}" for kind in ("main", "limited", "expiring")}
    wave_seconds = max(5, len(jobs.MIX) // rate)  # the queue's limit allows one every 5 s
    for queue in queues.values():  # by default, a notice is kept for 30 days
        call(broker.server, "POST", "configure", {"queue": f"{queue}$failures", "options": {
            **options, "ordering": "none", "retentionEnabled": True}})
    return Application(stack, name, {
        "url": broker.server.url, "rate": rate, "seconds": seconds, "timeout": TIMEOUT,
        "queues": queues, "options": options, "mix": jobs.MIX, "children": jobs.CHILDREN,
        "queueLimit": jobs.QUEUE_LIMIT, "keyLimit": jobs.KEY_LIMIT, "waveKeys": jobs.WAVE_KEYS,
        "waveSeconds": wave_seconds, "throttled": jobs.THROTTLED, "dying": jobs.DYING,
        "throttleSeconds": jobs.THROTTLE_SECONDS,
        # Key 0 is always new. The others return at about the time of their removal.
        "keyWaves": max(retention, KEY_IDLE) // wave_seconds - 1})


def _sample(charts: Charts, broker: Broker, applications: list[Application], interval: int) -> None:
    for each in applications:
        before = each.ledger.finished.total()
        each.read_events()
        charts["Jobs/s"][each.name].append((each.ledger.finished.total() - before) / interval)
        # If nothing started, the jobs that were due have waited for the whole interval.
        waits = each.ledger.latencies if len(each.ledger.latencies) > 1 else [interval] * 2
        percentiles = quantiles(waits, n=100, method="inclusive")
        each.ledger.latencies.clear()
        for rank in (50, 99):
            charts[f"Latency p{rank}, ms"][each.name].append(percentiles[rank - 1] * 1000)
    pids = {each.name: each.child.pid for each in applications} | {"Broker": broker.server.pid}
    for name, pid in pids.items():
        charts[MEMORY][name].append(psutil.Process(pid).memory_info().rss / MIB)
    [(size,)] = _query(broker, "SELECT pg_database_size(current_database())")
    charts[DATABASE]["Size"].append(size / MIB)


def _until_empty(remaining: Callable[[], list[str]], timeout: int) -> list[str]:
    deadline = monotonic() + timeout
    while (lines := remaining()) and monotonic() < deadline:
        sleep(2)
    return lines


def _unfinished(applications: list[Application], total: int) -> list[str]:
    lines = []
    for each in applications:
        each.read_events()
        if each.ledger.enqueued < total:
            lines.append(f"{each.name} has enqueued {each.ledger.enqueued} of {total} jobs")
        lines += [f"{each.name}, {job.kind} job {n}: missing {sorted(job.missing)}"
                  for n, job in each.ledger.unfinished.items()]
    return lines


def _leftovers(broker: Broker) -> list[str]:
    rows = _query(broker, " UNION ALL ".join(
        f"SELECT '{rows.split()[0]}', count(*), left(min(t::text), 300) "
        f"FROM (SELECT * FROM queen.{rows}) t" for rows in LEFTOVERS))
    return [f"{count} rows remain in {table}, such as {row}" for table, count, row in rows if count]


def _pause_schedules(broker: Broker) -> None:
    for queue, key in _query(
        broker, "SELECT queue, timer_key FROM queen.log_timers WHERE recurrence IS NOT NULL",
    ):
        call(broker.server, "POST", f"schedules/{queue}/pause/{quote(key, safe='')}")


def _print_jobs(applications: list[Application]) -> None:
    columns = [{**{kind.capitalize(): each.ledger.finished[kind] for kind in jobs.EFFECTS},
                "Scheduled": each.ledger.scheduled,
                **{f"Most at once in a limited {level}": most
                   for level, most in each.ledger.most_running.items()}} for each in applications]
    print_table(["Finished jobs", *(each.name for each in applications)],
                [[title, *(f"{column[title]:,}" for column in columns)] for title in columns[0]])


def _print_thirds(charts: Charts) -> list[str]:
    """Returns the sizes that have grown. Rates and latencies depend on the machine's other work."""
    rows, grown, third = [], [], PERIODS * SAMPLES // 3
    for title, lines in charts.items():
        for name, values in lines.items():
            first, middle, last = (median(values[n * third:][:third]) for n in range(3))
            is_size = title in (MEMORY, DATABASE)
            level = last - middle <= max(middle * MAX_GROWTH, SLACK_MIB)
            rows.append([f"{title}: {name}", *(f"{value:,.1f}" for value in (first, middle, last)),
                         verdict("level", level) if is_size else ""])
            if is_size and not level:
                grown.append(f"{title}: {name} has grown from {middle:.1f} to {last:.1f}")
    print_table(["Median", "First third", "Middle third", "Last third", "Target"], rows)
    return grown


def _save_logs(broker: Broker, folder: Path, period: int) -> None:
    """Keeps the servers' logs and the tables' sizes, which explain a failed run."""
    shutil.copy(folder / "queend.log", LOGS / f"queend.{period}.log")
    shutil.copy(folder / "data/postgres.log", LOGS)
    sizes = _query(broker, "SELECT relname, pg_total_relation_size(relid), n_live_tup "
                           "FROM pg_stat_user_tables ORDER BY 2 DESC")
    (LOGS / f"tables.{period}.txt").write_text(
        "".join(f"{table}: {size} bytes, {rows} rows\n" for table, size, rows in sizes))


def _plot(charts: Charts, interval: int, path: Path) -> None:
    import matplotlib.figure  # slow to load, and only this mode needs it

    matplotlib.rcParams["svg.fonttype"] = "none"
    figure = matplotlib.figure.Figure(figsize=(9, 9), layout="constrained")
    for axes, (title, lines) in zip(figure.subplots(len(charts), sharex=True), charts.items()):
        for name, values in lines.items():
            axes.plot([(n + 1) * interval / 60 for n in range(len(values))], values, label=name)
        for period in range(PERIODS):
            axes.axvline((period + 0.5) * SAMPLES * interval / 60, color="grey", linestyle=":")
        axes.set(ylabel=title, ylim=(0, 1.1 * max(max(values) for values in lines.values())))
        if len(lines) > 1:
            axes.legend(loc="upper left", bbox_to_anchor=(1, 1), frameon=False)
    axes.set_xlabel("Minutes; the dotted lines are restarts")
    figure.savefig(path)


def report(broker: Broker, folder: Path, minutes: int, rate: int, plot: Path | None) -> None:
    """Every other restart kills the broker. The rest stop it together with its database."""
    seconds = minutes * 60
    interval = seconds // (PERIODS * SAMPLES)
    charts: Charts = defaultdict(lambda: defaultdict(list))
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir()
    with ExitStack() as stack:
        applications = [_start(stack, broker, name, rate, seconds) for name in APPLICATIONS]
        began = monotonic()
        for index in range(1, PERIODS * SAMPLES + 1):
            sleep(max(0, began + index * interval - monotonic()))
            _sample(charts, broker, applications, interval)
            if index % SAMPLES == SAMPLES // 2:
                _save_logs(broker, folder, index // SAMPLES)
                broker.restart(kill=index // SAMPLES % 2 == 0)
        _pause_schedules(broker)
        missing = _until_empty(lambda: _unfinished(applications, rate * seconds), DRAIN)
        errors = _until_empty(lambda: _leftovers(broker), seconds // PERIODS + DRAIN)
        _save_logs(broker, folder, PERIODS)
        for each in applications:
            each.read_events()
            errors += [f"{each.name}, {line}" for line in each.ledger.violations[:20]]
            if not each.ledger.scheduled:
                errors.append(f"{each.name}: the schedule has not fired")
    _print_jobs(applications)
    grown = _print_thirds(charts)
    if plot:
        _plot(charts, interval, plot)
    if errors := [*missing[:20], *errors, *(grown if minutes >= LEVEL_MINUTES else [])]:
        raise Failure("\n".join([f"the soak failed; its logs are in {LOGS}", *errors]))
    print("Every job, step and hook ran once, no limit was exceeded, and no row was left behind.")
