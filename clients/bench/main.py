"""Compares the client libraries with other job libraries. See docs/performance.md."""
import argparse
import os
import signal
import sys
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from statistics import median, quantiles

import entity
import keys
import light_load
import measure
import output
import servers
import soak
import steps
import streams
import what_if
import width
from report import alternate, print_table, verdict
from systems import ROOT, Celery, Graphile, Queen, System

LATENCY_JOBS = 100  # in each round
MAX_LATENCY_MS = 5
MAX_DURATION = servers.TIMEOUT // 2
MIN_TRACKED_RATIO = 0.55
MEMORY_JOBS = 1_000_000
FAILING_JOBS = 100_000
MAX_GROWTH = 0.1  # of the peak memory, from the first half of the jobs to the second
# The backlog of slower workers is divided by these, so that all runs take a few seconds.
PYTHON_DIVISOR = 2
CELERY_DIVISOR = 50


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="clients/bench/run", description=__doc__)
    parser.add_argument("--queend", type=Path, metavar="PATH",
                        default=os.environ.get("QUEEND", ROOT / "build/release/bin/queend"),
                        help="the broker (default: $QUEEND, or the release build)")
    parser.add_argument("--rounds", type=int, default=3, metavar="N",
                        help="runs of each worker (default: %(default)s)")
    parser.add_argument("--jobs", type=int, default=60_000, metavar="N",
                        help=f"the backlog of a run, a multiple of 1000; the Python library gets "
                             f"1/{PYTHON_DIVISOR} of it and Celery 1/{CELERY_DIVISOR} "
                             f"(default: %(default)s)")
    parser.add_argument("--only", choices=["typescript", "python"], help="one language")
    parser.add_argument("--memory", action="store_true",
                        help=f"also measure memory over {MEMORY_JOBS:,} jobs, and over "
                             f"{FAILING_JOBS:,} that fail")
    parser.add_argument("--output", action="store_true",
                        help="measure stored logs, and the lag of streamed values")
    parser.add_argument("--entity", type=int, nargs="?", const=100_000, metavar="N",
                        help="only send N messages to one entity, and then single ones "
                             "(default: %(const)s)")
    parser.add_argument("--tracked", action="store_true",
                        help="only compare a backlog of tracked jobs with one of untracked jobs")
    parser.add_argument("--width", nargs="?", const="", metavar="TEXT",
                        help="only measure each feature at three sizes: those whose name has TEXT, "
                             "or with queenctl its commands")
    parser.add_argument("--what-if", action="store_true",
                        help="only check the predictions of the queen-bench beside the broker")
    parser.add_argument("--streams", type=int, nargs="?", const=300_000, metavar="N",
                        help="only measure batch consumers, with a backlog of N messages (default: "
                             "%(const)s); with --memory, also their memory with large messages")
    light = parser.add_argument_group(
        "jobs that arrive one at a time, in every combination of the lists; --plot applies too")
    light.add_argument("--light-load", action="store_true", help="measure only these")
    light.add_argument("--systems", nargs="+", choices=light_load.SYSTEMS,
                       default=[*light_load.SYSTEMS], help="default: all")
    light.add_argument("--loads", nargs="+", type=light_load.load, metavar="[KIND:]N",
                       default=light_load.DEFAULT_LOADS,
                       help="N jobs a second, which are plain, enqueued in sql, keyed or ordered; "
                            "N chains of jobs that each enqueue the next; or N callers that await "
                            "results (default: 20 200 sql:20)")
    light.add_argument("--job-ms", nargs="+", type=int, default=[0], metavar="N",
                       help="jobs take from 0 to N ms (default: 0)")
    light.add_argument("--arrivals", nargs="+", choices=["even", "random"], default=["even"],
                       help="random ones are a Poisson process (default: even)")
    light.add_argument("--workers", nargs="+", type=int, default=[1], metavar="N",
                       help="worker processes, of which the first also enqueues (default: 1)")
    light.add_argument("--baseline-queend", type=Path, metavar="PATH",
                       help="the broker of the system baseline")
    light.add_argument("--baseline-library", type=Path, metavar="FOLDER",
                       help="its built TypeScript package (default: this version's)")
    light.add_argument("--baseline-name", default="Baseline", metavar="TEXT",
                       help="its name in the chart")
    light.add_argument("--duration", type=int, default=10, metavar="SECONDS",
                       help=f"of a run, after {light_load.WARM_UP} s of warm-up "
                            f"(default: %(default)s)")
    durable = parser.add_argument_group("steps and children, against Absurd and DBOS")
    durable.add_argument("--steps", type=int, nargs="?", const=4000, metavar="N",
                         help="measure only these: N steps and N children in a run, a multiple of "
                              "100 (default: %(const)s)")
    durable.add_argument("--absurd-schema", type=Path, metavar="PATH",
                         help="sql/absurd.sql of Absurd's repository, which its npm package lacks")
    limits = parser.add_argument_group(
        "limits for each key, against pg-boss, DBOS and BullMQ; --duration applies too")
    limits.add_argument("--keys", type=int, nargs="?", const=30_000, metavar="N",
                        help=f"measure only these, with N jobs in a run (default: %(const)s); "
                             f"DBOS gets 1/{keys.DBOS_DIVISOR} of them")
    limits.add_argument("--key-systems", nargs="+", choices=keys.SYSTEMS, default=[*keys.SYSTEMS],
                        help="default: all")
    limits.add_argument("--workloads", nargs="+", choices=keys.WORKLOADS, default=keys.WORKLOADS,
                        help="N/30 keys, N keys, scattered durations, the use of a limit, three "
                             "customers' shares of the time, held keys, or a rate on two "
                             "brokers (default: all)")
    limits.add_argument("--held", type=int, default=10_000, metavar="N",
                        help="the number of held keys (default: %(default)s)")
    long = parser.add_argument_group("a long run of both libraries, with six broker restarts")
    long.add_argument("--soak", type=int, nargs="?", const=60, metavar="MINUTES",
                      help="run only this, for an even number of minutes (default: %(const)s)")
    long.add_argument("--rate", type=int, default=100, metavar="N",
                      help="jobs a second for each library (default: %(default)s)")
    long.add_argument("--plot", type=Path, metavar="PATH", help="write charts to this SVG file")
    arguments = parser.parse_args()
    if arguments.soak is not None and (arguments.soak < 2 or arguments.soak % 2):
        parser.error("--soak must be a positive, even number")
    if arguments.keys is not None and arguments.keys < 30 or arguments.held < 1:
        parser.error("--keys must be at least 30, and --held must be positive")
    if arguments.streams is not None and (arguments.streams < 1000 or arguments.streams % 1000):
        parser.error("--streams must be a positive multiple of 1000")
    if arguments.entity is not None and (arguments.entity < 5000 or arguments.entity % 5000):
        parser.error("--entity must be a positive multiple of 5000")
    if min(arguments.workers) < 1 or min(arguments.job_ms) < 0:
        parser.error("--workers must be positive, and --job-ms cannot be negative")
    library = arguments.baseline_library
    if (library or arguments.systems == ["baseline"]) and not arguments.baseline_queend:
        parser.error("a baseline needs --baseline-queend")
    for file in (arguments.baseline_queend, library and library / "dist/index.js"):
        if file and not file.is_file():
            parser.error(f"{file} does not exist")
    if arguments.light_load and arguments.plot and "plain" not in dict(arguments.loads):
        parser.error("--plot needs a plain load")
    if arguments.rate < 1:
        parser.error("--rate must be positive")
    if arguments.plot and not (arguments.plot.suffix == ".svg" and arguments.plot.parent.is_dir()):
        parser.error("--plot must name an .svg file in an existing folder")
    if arguments.steps is not None and (arguments.steps < 100 or arguments.steps % 100):
        parser.error("--steps must be a positive multiple of 100")
    if arguments.absurd_schema and not arguments.absurd_schema.is_file():
        parser.error(f"{arguments.absurd_schema} does not exist")
    if not 1 <= arguments.duration <= MAX_DURATION:
        parser.error(f"--duration must be from 1 to {MAX_DURATION}")
    if arguments.rounds < 1:
        parser.error("--rounds must be positive")
    if arguments.jobs < 1000 or arguments.jobs % 1000:
        parser.error("--jobs must be a positive multiple of 1000")
    if not arguments.queend.is_file():
        parser.error(f"{arguments.queend} does not exist; build it, or pass --queend")
    return arguments


def compare(backlogs: dict[System, int], target: float, rounds: int) -> None:
    """The last system is the baseline, and the others should be `target` times as fast."""
    *ours, other = backlogs
    results = alternate([*backlogs], rounds, lambda each: measure.throughput(each, backlogs[each]))
    rates = {system: [run.rate for run in runs] for system, runs in results.items()}
    baseline = median(rates[other])
    rows = []
    for system, runs in results.items():
        rate = median(rates[system])
        rows.append([
            system.name, f"{rate:,.0f}", f"{min(rates[system]):,.0f}-{max(rates[system]):,.0f}",
            f"{median(run.worker_cpu for run in runs) * 1e6:.1f} us",
            f"{median(run.server_cpu for run in runs) * 1e6:.1f} us", f"{rate / baseline:.2f}",
            verdict(f"{target}x", rate >= target * baseline) if system in ours else "",
        ])
    print_table(["Backlog", "Jobs/s", "Range", "Worker CPU", "Server CPU", "Ratio", "Target"], rows)


def report_latency(systems: Sequence[System], rounds: int) -> None:
    rows = []
    results = alternate(systems, rounds, lambda system: measure.latencies(system, LATENCY_JOBS))
    for system, runs in results.items():
        ms = [seconds * 1000 for run in runs for seconds in run]
        rows.append([system.name, f"{median(ms):.2f} ms", f"{quantiles(ms, n=10)[-1]:.2f} ms",
                     verdict(f"{MAX_LATENCY_MS} ms", median(ms) <= MAX_LATENCY_MS)])
    print_table(["Push to start", "p50", "p90", "Target"], rows)


def report_memory(systems: Sequence[System], mode: str, jobs: int) -> None:
    rows = []
    for system in systems:
        sizes = measure.memory(system, mode, jobs)
        rows.append([system.name, *(f"{size / 2**20:.0f}" for size in sizes),
                     verdict("flat", max(sizes[5:]) <= max(sizes[:5]) * (1 + MAX_GROWTH))])
    tenths = [f"{jobs * tenth // 10_000}k" for tenth in range(1, 11)]
    print_table([f"Resident MiB ({mode}) after", *tenths, "Target"], rows)


def report_backlogs(
    arguments: argparse.Namespace, broker: servers.Server, database: servers.Server, folder: Path
) -> None:
    ours: list[System] = []
    if arguments.only != "python":
        ours += [Queen("Queen, TypeScript", "node", broker, database)]
        compare(dict.fromkeys([*ours, Graphile(database)], arguments.jobs), 2, arguments.rounds)
    if arguments.only != "typescript":
        with servers.redis(folder) as redis:
            python: list[System] = [Queen(f"Queen, Python, {kind}", kind, broker, database)
                                    for kind in ("plain", "async")]
            backlogs = dict.fromkeys(python, arguments.jobs // PYTHON_DIVISOR)
            backlogs[Celery(redis)] = arguments.jobs // CELERY_DIVISOR
            compare(backlogs, 5, arguments.rounds)
        ours += python
    report_latency(ours, arguments.rounds)
    if arguments.memory:
        report_memory(ours, "backlog", MEMORY_JOBS)
        report_memory(ours, "failing", FAILING_JOBS)


def main() -> None:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # stops the servers
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="queen-bench-")))
        folder.chmod(0o755)  # the database of root's broker runs as another user
        queend = stack.enter_context(closing(servers.Broker(arguments.queend.resolve(), folder)))
        broker, database = queend.server, queend.database
        if arguments.soak:
            soak.report(queend, folder, arguments.soak, arguments.rate, arguments.plot)
            return
        if arguments.what_if:
            what_if.report(arguments.queend.with_name("queen-bench"), broker.url, folder,
                           arguments.rounds)
            return
        if arguments.width is not None:
            width.report(arguments.queend.with_name("queenctl"), broker, database, arguments.only,
                         arguments.width)
            return
        if arguments.steps:
            steps.report(broker, database, arguments.steps, arguments.absurd_schema,
                         arguments.rounds)
        elif arguments.keys:
            keys.report(queend, folder, size=arguments.keys, held=arguments.held,
                        systems=arguments.key_systems, workloads=arguments.workloads,
                        seconds=arguments.duration, rounds=arguments.rounds)
        elif arguments.streams:
            streams.report(arguments.queend.with_name("queen-bench"), broker, database,
                           arguments.streams, arguments.rounds)
            if arguments.memory:
                report_memory(streams.with_large_messages(broker, database), "backlog",
                              streams.LARGE_JOBS)
        elif arguments.output:
            output.report(broker, database, arguments.jobs, arguments.rounds)
        elif arguments.entity:
            entity.report(broker, database, arguments.entity)
        elif arguments.tracked:
            both: list[System] = [Queen("Tracked", "node", broker, database, track=True),
                                  Queen("Untracked", "node", broker, database)]
            compare(dict.fromkeys(both, arguments.jobs), MIN_TRACKED_RATIO, arguments.rounds)
        elif arguments.light_load:
            light_load.report(queend, folder, arguments)
        else:
            report_backlogs(arguments, broker, database, folder)
    print("Every job ran exactly once.")


if __name__ == "__main__":
    try:
        main()
    except servers.Failure as failure:
        sys.exit(f"error: {failure}")
