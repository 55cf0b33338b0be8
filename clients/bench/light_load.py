"""Jobs that arrive one at a time: their cost on the server, and the time until they start."""
import argparse
import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import astuple, replace
from pathlib import Path
from statistics import median

import psutil

import measure
from measure import Paced
from report import alternate, verdict
from servers import Broker, Server
from systems import Graphile, Load, Queen

WARM_UP = 1.5  # seconds in which connections open and statements are planned
KINDS = ("plain", "sql", "keyed", "ordered", "chains", "callers")
GRAPHILE_KINDS = ("plain", "sql", "chains")
DEFAULT_LOADS = [("plain", 20), ("plain", 200), ("sql", 20)]
SYSTEMS = {"queen": "Queen", "baseline": "Baseline", "graphile": "Graphile Worker"}

MAX_SQL_WAIT_MS = 12  # on a quiet queue
QUIET_RATE = 20
# The targets beside Graphile Worker.
MAX_CPU_RATIO = 2
CHEAPER_FROM_RATE = 300
# The targets beside a baseline that does not gather.
MAX_CPU_BY_RATE = {300: 0.75, 1000: 0.85}
MAX_ADDED_WAIT_MS = 25
NOISE_MS = 1  # in the median wait of a quiet queue; a guess
MIN_LOOP_RATIO = 0.9

_ROW = "  {:15} {:>7} {:>20} {:>7} {:>7} {:>7} {:>6} {:>6}"
Results = Mapping[str, Paced]


def load(text: str) -> tuple[str, int]:
    """Parses a value of --loads."""
    kind, _, size = ("sql:20" if text == "sql" else text).rpartition(":")
    if kind not in ("", *KINDS) or int(size) < 1:
        raise ValueError(text)
    return kind or "plain", int(size)


@contextmanager
def _suspended(servers: Iterable[Server]) -> Iterator[None]:
    with ExitStack() as stack:
        for process in (psutil.Process(server.pid) for server in servers):
            stack.callback(process.resume)
            process.suspend()
        yield


def _comparisons(load: Load, results: Results) -> Iterator[str]:
    ours, is_quiet = results["queen"], load.size <= QUIET_RATE
    has_cpu_target = load.kind == "plain" and load.workers == 1
    if baseline := results.get("baseline"):
        rate, cpu = ours.rate / baseline.rate, ours.cpu_ms / baseline.cpu_ms
        most = MAX_CPU_BY_RATE.get(load.size) if has_cpu_target else None
        yield f"CPU {cpu:.2f} of baseline" + (
            f" ({verdict(str(most), cpu <= most)})" if most else "")
        if load.is_closed:
            yield f"rate {rate:.2f} ({verdict(str(MIN_LOOP_RATIO), rate > MIN_LOOP_RATIO)})"
        else:
            added, most = ours.p50_ms - baseline.p50_ms, NOISE_MS if is_quiet else MAX_ADDED_WAIT_MS
            yield f"p50 {added:+.1f} ms ({verdict(f'+{most}', added <= most)})"
    if graphile := results.get("graphile"):
        cpu = ours.cpu_ms / graphile.cpu_ms
        most = 1 if load.size >= CHEAPER_FROM_RATE else MAX_CPU_RATIO
        yield f"CPU {cpu:.2f} of Graphile Worker" + (
            f" ({verdict(str(most), cpu < most)})" if has_cpu_target else "")
        if has_cpu_target and is_quiet:
            yield verdict("p50 within Graphile Worker's", ours.p50_ms <= graphile.p50_ms)
    if load.kind == "sql" and is_quiet:
        yield verdict(f"p50 within {MAX_SQL_WAIT_MS} ms", ours.p50_ms <= MAX_SQL_WAIT_MS)


def _medians(runs: Sequence[Paced]) -> Paced:
    return Paced(*(median(values) for values in zip(*map(astuple, runs))))


def _row(name: str, runs: Sequence[Paced]) -> str:
    mid, cpu = _medians(runs), [run.cpu_ms for run in runs]
    statements = ([f"{mid.claims:.2f}", f"{mid.empty_claims / mid.claims:.0%}", f"{mid.acks:.2f}"]
                  if mid.claims else ["-"] * 3)
    return _ROW.format(
        SYSTEMS[name], f"{mid.rate:.1f}", f"{mid.cpu_ms:.2f} ({min(cpu):.2f}-{max(cpu):.2f})",
        f"{mid.p50_ms:.1f}", f"{mid.p90_ms:.1f}", *statements)


def _compare(
    load: Load, systems: Mapping[str, Queen | Graphile], brokers: Sequence[Server], rounds: int
) -> Results:
    def run(name: str) -> Paced:
        # The periodic statements of an idle broker would count for Graphile Worker.
        with _suspended(each for each in brokers if each not in systems[name].servers):
            return measure.paced(systems[name], load, WARM_UP)

    print(load.title, flush=True)
    names = [name for name in systems if name != "graphile" or load.kind in GRAPHILE_KINDS]
    results = {}
    for name, runs in alternate(names, rounds, run).items():
        results[name] = _medians(runs)
        print(_row(name, runs), flush=True)
    if "queen" in results and (comparisons := "; ".join(_comparisons(load, results))):
        print(f"  {comparisons}", flush=True)
    return results


def _plot(results: Mapping[Load, Results], baseline_name: str, path: Path) -> None:
    """Draws the first plain load, and those that differ from it only in their rate."""
    import matplotlib.figure  # slow to load

    first = next(load for load in results if load.kind == "plain")
    by_rate = {load.size: results[load] for load in results
               if replace(load, size=first.size) == first}
    rates = sorted(by_rate)
    matplotlib.rcParams["svg.fonttype"] = "none"
    figure = matplotlib.figure.Figure(figsize=(8, 3), layout="constrained")
    cpu, wait = figure.subplots(1, 2)
    for name, marker in zip(results[first], "os^"):
        label = baseline_name if name == "baseline" else SYSTEMS[name]
        cpu.plot(rates, [by_rate[rate][name].cpu_ms for rate in rates], marker=marker, label=label)
        wait.plot(rates, [by_rate[rate][name].p50_ms for rate in rates], marker=marker)
    cpu.set(ylabel="Server CPU per job (ms)", ylim=(0, None))
    wait.set(ylabel="Median wait (ms)", yscale="log", ylim=(1, max(100, 2 * wait.get_ylim()[1])))
    wait.yaxis.set_major_formatter("{x:,.0f}")
    for axes in (cpu, wait):
        axes.set(xscale="log", xlabel="Jobs a second")
        axes.set_xticks(rates, [f"{rate:,}" for rate in rates])
        axes.set_xticks([], minor=True)
    cpu.legend(frameon=False)
    figure.savefig(path, metadata={"Date": None})


def report(broker: Broker, folder: Path, arguments: argparse.Namespace) -> None:
    known: dict[str, Queen | Graphile] = {
        "queen": Queen("Queen", "node", broker.server, broker.database),
        "graphile": Graphile(broker.database)}
    brokers = [broker.server]
    with ExitStack() as stack:
        if arguments.baseline_queend and "baseline" in arguments.systems:
            (folder / "baseline").mkdir()
            other = stack.enter_context(
                closing(Broker(arguments.baseline_queend.resolve(), folder / "baseline")))
            brokers.append(other.server)
            known["baseline"] = Queen("Baseline", "node", other.server, other.database,
                                      library=arguments.baseline_library)
        systems = {name: known[name] for name in arguments.systems if name in known}
        print("Medians of the runs. CPU is the server's, and p50 and p90 are the wait, all in ms.")
        print("CPU, claims and ack statements are per job.")
        print(_ROW.format("", "Jobs/s", "CPU (range)", "p50", "p90", "Claims", "Empty", "Acks"))
        results: dict[Load, Results] = {}
        for workers, arrivals, job_ms, (kind, size) in itertools.product(
                arguments.workers, arguments.arrivals, arguments.job_ms, arguments.loads):
            load = Load(kind, size, job_ms, arrivals, workers, WARM_UP + arguments.duration)
            if not load.is_closed or arrivals == arguments.arrivals[0]:
                results[load] = _compare(load, systems, brokers, arguments.rounds)
    if arguments.plot:
        _plot(results, arguments.baseline_name, arguments.plot)
