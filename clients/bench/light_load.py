"""Jobs that arrive one at a time: their cost on the server, and the time until they start."""
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from statistics import median, quantiles

import psutil

import measure
from report import alternate, print_table, verdict
from servers import Server
from systems import Graphile, Load, Queen, System

WARM_UP = 3  # seconds in which connections open and statements are planned
MAX_SQL_LATENCY_MS = 12
MAX_CPU_RATIO = 2  # to Graphile Worker
# The jobs per second, and whether they are enqueued over the system's API or in SQL.
LOADS = {"20": (20, "api"), "200": (200, "api"), "sql": (20, "sql")}
SYSTEMS = ("queen", "graphile")


@contextmanager
def _suspended(server: Server) -> Iterator[None]:
    process = psutil.Process(server.pid)
    process.suspend()
    try:
        yield
    finally:
        process.resume()


def _row(name: str, values: Sequence[Sequence[float]], limit: float | None) -> list[str]:
    """`values` has the seconds of each system's runs, and `limit` is for the first system."""
    cells = [f"{median(runs) * 1e3:.2f} ({min(runs) * 1e3:.2f}-{max(runs) * 1e3:.2f})"
             for runs in values]
    target = verdict(f"{limit * 1e3:.2f}", median(values[0]) <= limit) if limit else ""
    return [name, *cells, target]


def report(
    broker: Server, database: Server, names: Sequence[str], loads: Sequence[str], seconds: int,
    rounds: int,
) -> None:
    queen, graphile = Queen("Queen, TypeScript", "node", broker, database), Graphile(database)
    known: dict[str, System] = {"queen": queen, "graphile": graphile}
    systems = [system for name, system in known.items() if name in names]
    rows = []
    for rate, path in (LOADS[name] for name in loads):
        load = Load(path, rate, WARM_UP * rate, database.url)

        def run(system: System) -> measure.Paced:
            if system is queen:
                return measure.paced(system, load, seconds)
            with _suspended(broker):  # or its periodic statements would count for Graphile Worker
                return measure.paced(system, load, seconds)

        results = alternate(systems, rounds, run).values()
        cpu = [[each.server_cpu for each in runs] for runs in results]
        p50 = [[median(each.latencies) for each in runs] for runs in results]
        p90 = [[quantiles(each.latencies, n=10)[-1] for each in runs] for runs in results]
        cpu_limit = p50_limit = None
        if path == "sql":
            p50_limit = MAX_SQL_LATENCY_MS / 1e3 if queen in systems else None
        elif systems == [queen, graphile]:
            cpu_limit = MAX_CPU_RATIO * median(cpu[1])
            p50_limit = median(p50[1]) if rate == 20 else None
        title = f"{rate}/s in SQL" if path == "sql" else f"{rate}/s"
        rows += [_row(f"{title}: server CPU per job", cpu, cpu_limit),
                 _row(f"{title}: enqueue to handler, p50", p50, p50_limit),
                 _row(f"{title}: enqueue to handler, p90", p90, None)]
    print_table(["Milliseconds: median (range)", *(each.name for each in systems), "Target"], rows)
