"""Checks the predictions of `queen-bench what-if`.

It records six queues with real workers, predicts a change to each, and then makes that change. The
workers measure the waits themselves, and every round has new random traffic.
"""
import json
import math
import os
import random
import subprocess
import sys
import time
import urllib.request
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from statistics import median, median_low
from typing import Any

from report import print_table, verdict
from servers import Failure, process, wait_until

SECONDS = 12  # of traffic
TICK = 0.1  # between two pushes
TOLERANCE, TOLERANCE_MS = 0.2, 100
Setup = dict[str, int | str]


@dataclass(frozen=True)
class Customer:
    jobs: int
    seconds: float  # the mean duration
    within: float = SECONDS  # all its jobs arrive within this time
    failures: float = 0


@dataclass(frozen=True)
class Case:
    customers: dict[str, Customer]
    setup: Setup
    change: Setup


SMALL = Customer(200, 0.1)
CASES = {
    "flood": Case({"flood": Customer(200, 1, 1), "a": SMALL, "b": SMALL},
                  {"slots": 16}, {"limit_per_key.running": 9}),
    "durations": Case({"fast": Customer(400, 0.04), "slow": Customer(200, 0.6), "a": SMALL},
                      {"slots": 8}, {"slots": 10}),
    "running": Case({"a": Customer(300, 0.2, 4), "b": Customer(200, 0.2)},
                    {"slots": 20, "limit.running": 5}, {"limit.running": 9}),
    "rate": Case({"a": Customer(300, 0.05, 3), "b": Customer(200, 0.05)},
                 {"slots": 10, "limit.rate": "25/s"}, {"limit.rate": "45/s"}),
    "weights": Case({"gold": Customer(300, 0.2, 6), "a": Customer(200, 0.2, 6),
                     "b": Customer(200, 0.2, 6)},
                    {"slots": 8, "weight.gold": 2}, {"weight.gold": 6}),
    "retries": Case({"flaky": Customer(250, 0.2, 6, 0.4), "a": Customer(200, 0.2, 6)},
                    {"slots": 6}, {"slots": 10}),
}


@dataclass(frozen=True)
class Live:
    p95: dict[str, float]  # in milliseconds, by customer
    seconds: float  # until the queue was empty
    recording: Path


class Runner:
    def __init__(self, bench: Path, url: str, folder: Path) -> None:
        self._bench, self._url, self._folder = bench, url, folder

    def live(self, queue: str, case: Case, setup: Setup, seed: int) -> Live:
        log, recording = self._folder / f"{queue}.log", self._folder / f"{queue}.jsonl"
        worker = [sys.executable, str(Path(__file__).parent / "workers/predicted.py"), self._url,
                  queue, json.dumps(setup)]
        with log.open("w") as output, process(worker, output.fileno(), subprocess.DEVNULL):
            wait_until(lambda: self._poll(f"workers?queue={queue}")["workers"], "a worker")
            start = time.monotonic()
            self._push(queue, case, random.Random(seed))
            wait_until(lambda: self._is_empty(queue), "the backlog")
            seconds = time.monotonic() - start
            self._run("record", queue, "--url", self._url, "--last=1h", "--output", str(recording))
        waits = defaultdict(list)
        for customer, wait in map(str.split, log.read_text().splitlines()):
            waits[customer].append(float(wait))
        p95 = {name: sorted(each)[math.ceil(0.95 * len(each)) - 1] for name, each in waits.items()}
        return Live(p95, seconds, recording)

    def predict(self, recording: Path, change: Setup) -> Any:
        return json.loads(self._run("what-if", str(recording), "--json", "--report", os.devnull,
                                    "--try", as_option(change)))

    def _push(self, queue: str, case: Case, chance: random.Random) -> None:
        ticks: dict[int, list[dict[str, object]]] = defaultdict(list)
        for name, customer in case.customers.items():
            for _ in range(customer.jobs):
                ticks[int(chance.uniform(0, customer.within) / TICK)].append(
                    {"customer": name, "seconds": customer.seconds * chance.uniform(0.5, 1.5),
                     "fails": chance.random() < customer.failures})
        start = time.monotonic()
        for tick, jobs in sorted(ticks.items()):
            time.sleep(max(0, start + tick * TICK - time.monotonic()))
            self._call("push", {"items": [
                {"queue": queue, "partition": job["customer"],
                 "payload": {"task": "sleep", "args": job | {"sent": time.time()}}}
                for job in jobs]})

    def _is_empty(self, queue: str) -> bool:
        depth = self._poll(f"resources/queues/{queue}/depth")
        return not depth["pending"] + depth["processing"]

    def _poll(self, path: str) -> Any:
        time.sleep(2 * TICK)  # frequent requests would disturb the other queues
        return self._call(path)

    def _call(self, path: str, body: object = None) -> Any:
        data = json.dumps(body).encode() if body else None
        with urllib.request.urlopen(f"{self._url}/api/v1/{path}", data) as response:
            return json.load(response)

    def _run(self, *arguments: str) -> str:
        result = subprocess.run([self._bench, *arguments], capture_output=True, text=True,
                                check=False)
        if result.returncode != 0:
            raise Failure(result.stderr)
        return result.stdout


def as_option(change: Setup) -> str:
    return ",".join(f"{key}={value}" for key, value in change.items())


def is_wrong(outcome: str, before: Live, after: Live) -> bool:
    """Whether the live runs contradict a verdict. A winner must gain, and lose little."""
    gains = [median_low(before.p95.values()) / median_low(after.p95.values()),
             before.seconds / after.seconds]
    if outcome == "worse":
        gains = [1 / gain for gain in gains]
    if outcome in ("better", "worse"):
        return max(gains) <= 1 or min(gains) < 1 - TOLERANCE
    return outcome == "trade_off" and not min(gains) < 1 < max(gains)


def with_doubled_durations(recording: Path) -> Path:
    header, *jobs = map(json.loads, recording.read_text().splitlines())
    for job in jobs:
        job[-1]["durations"] = [2 * each for each in job[-1]["durations"]]
    doubled = recording.with_name("doubled.jsonl")
    doubled.write_text("".join(json.dumps(line) + "\n" for line in (header, *jobs)))
    return doubled


def report_accuracy(runner: Runner, rounds: int) -> None:
    def measure(name: str) -> list[tuple[Live, Any, Live]]:
        case, runs = CASES[name], []
        for seed in range(rounds):
            before = runner.live(f"{name}-{seed}-before", case, case.setup, seed)
            prediction = runner.predict(before.recording, case.change)
            after = runner.live(f"{name}-{seed}-after", case, case.setup | case.change, seed)
            runs.append((before, prediction, after))
        return runs

    with ThreadPoolExecutor(len(CASES)) as pool:
        results = dict(zip(CASES, pool.map(measure, CASES)))
    waits, verdicts = [], []
    for name, runs in results.items():
        forecasts = [prediction["setups"][1] for _, prediction, _ in runs]
        for customer in CASES[name].customers:
            recorded = median(before.p95[customer] for before, _, _ in runs)
            predicted = median(each["customers"][customer]["p95Ms"] for each in forecasts)
            real = median(after.p95[customer] for _, _, after in runs)
            close = abs(real - predicted) <= max(TOLERANCE * predicted, TOLERANCE_MS)
            waits.append([name, customer, *(f"{ms:,.0f}" for ms in (recorded, predicted, real)),
                          verdict("20% or 100 ms", close)])
        outcomes = [each["outcome"] for each in forecasts]
        wrong = any(is_wrong(outcome, before, after)
                    for outcome, (before, _, after) in zip(outcomes, runs))
        verdicts.append([name, as_option(CASES[name].change), ", ".join(outcomes),
                         verdict("right", not wrong)])
    print_table(["p95 wait in ms", "Customer", "Recorded", "Predicted", "Live", "Target"], waits)
    print_table(["Queue", "Change", "Verdicts", "Target"], verdicts)
    doubled = with_doubled_durations(results["flood"][0][0].recording)
    check = runner.predict(doubled, CASES["flood"].change)["selfCheck"]
    print(verdict("Doubled durations fail the self-check", check["outcome"] == "disagrees"), "\n")


def report_speed(bench: Path, folder: Path) -> None:
    """An hour with a million jobs and 10,000 keys. With 50 slots, the workers fall behind."""
    chance, recording = random.Random(1), folder / "hour.jsonl"
    with recording.open("w") as file:
        print(json.dumps({"format": "queen-recording", "version": 3, "queue": "hour",
                          "delivery": "unordered", "options": {"keyed": True},
                          "workers": {"slots": 60, "processes": 4}}), file=file)
        for job in range(1_000_000):
            key, duration = int(10_000 * chance.random() ** 2), chance.randrange(50_000, 350_000)
            print(f'[{3600 * job},"customer-{key}",100,{{"durations":[{duration}]}}]', file=file)
    rows = []
    for setup in ("slots=60", "slots=50", "slots=50,limit_per_key.running=2",
                  "slots=50,source=hotlist", "slots=50,source=sqlscan"):
        start = time.monotonic()
        command = [str(bench), "what-if", str(recording), "--set", setup, "--report", os.devnull]
        with subprocess.Popen([*command, "--quiet"], stdout=subprocess.DEVNULL) as child:
            _, status, usage = os.wait4(child.pid, 0)
        if status != 0:
            raise Failure(f"what-if failed with {setup}")
        seconds, mib = time.monotonic() - start, usage.ru_maxrss / 1024
        rows.append([setup, f"{seconds:.1f}", f"{mib:.0f}",
                     verdict("10 s, 1 GiB", seconds < 10 and mib < 1024)])
    print_table(["A million jobs", "Seconds", "MiB", "Target"], rows)


def report(bench: Path, url: str, folder: Path, rounds: int) -> None:
    report_accuracy(Runner(bench, url, folder), rounds)
    report_speed(bench, folder)
