"""Defines the soak's jobs, and validates an application's events against them.

No check depends on the speed of the machine. An application reports a job before it enqueues it,
and a start after the broker has delivered it, so a delay can only make a rate look lower.
"""
from collections import Counter
from dataclasses import dataclass, field
from math import inf
from typing import Any

CHILDREN = 3
QUEUE_LIMIT = {"running": 4, "rate": 10, "burst": 6}  # the rates are per second
KEY_LIMIT = {"running": 2, "rate": 3, "burst": 3}
WAVE_KEYS = [0] * 8 + [1, 1, 2, 2, 3, 3, 4, 4]
"""The key of each job of a wave. Key 0 reaches its own limits, and all together the queue's."""
THROTTLED, DYING = 8, 15  # positions in a wave
THROTTLE_SECONDS = 1

EFFECTS = {
    "plain": ["done"],
    "tracked": ["done"],
    # The first attempt fails. The second succeeds, or fails for good.
    "flaky": ["failed", "done"],
    "dying": ["failed", "done", "dying: dead, failed"],
    # The library expires the first, and the queue's ttl the second.
    "late": ["late: dead, expired"],
    "stale": ["stale: dead, expired"],
    # It is cancelled during its delay.
    "unwanted": ["unwanted: cancelled, cancelled"],
    # A workflow with a caught failure, a retried step, a signal, children and a sleep
    "order": ["card", "wallet", "pack failed", "pack", "approve",
              *(f"part {index}" for index in range(CHILDREN)), f"ship {CHILDREN} approved"],
    # A workflow that is cancelled while its child waits. Its hook finds the saved step.
    "trip": ["reserve", "cancel", "trip: cancelled, cancelled, reserved",
             "leg: cancelled, cancelled"],
    # Jobs of a limited queue, enqueued at once. One is throttled, and one dies.
    "wave": [*(f"sync {index}" for index in range(len(WAVE_KEYS))), "throttled",
             "sync: dead, failed"],
}
"""What must happen exactly once for each kind of job. A name with a colon is a failure hook's."""

_RARE = ["flaky", "dying", "late", "stale", "unwanted", "order", "order", "trip"]
MIX = [kind for rare in _RARE for kind in [*["plain", "tracked"] * 2, rare]]


@dataclass
class _Enqueued:
    kind: str
    time: float
    missing: set[str]
    starts: Counter[str | None] = field(default_factory=Counter)
    """Of a wave, by key. None is the whole queue."""
    held_until: float = 0


class Ledger:
    def __init__(self, rate: int) -> None:
        self.unfinished: dict[int, _Enqueued] = {}
        self.enqueued = 0
        self.scheduled = 0
        self.finished: Counter[str] = Counter()
        self.latencies: list[float] = []
        self.most_running = {"queue": 0, "key": 0}
        self.violations: list[str] = []
        self._rate = rate
        self._began = inf
        self._running: Counter[str | None] = Counter()

    def record(self, event: dict[str, Any]) -> None:
        match event:
            case {"event": "enqueue", "n": n, "kind": kind, "time": time}:
                # Any job can be enqueued after it is due, also the first, but none before.
                self._began = min(self._began, time - n / self._rate)
                self.enqueued += 1
                self.unfinished[n] = _Enqueued(kind, time, set(EFFECTS[kind]))
            case {"event": "effect", "n": n, "name": name, "time": time}:
                self._effect(n, name, time)
            case {"event": "start", "n": n, "index": index, "key": key, "time": time}:
                self._start(n, index, key, time)
            case {"event": "stop", "key": key}:
                self._running -= Counter([None, key])
            case {"event": "tick"}:
                self.scheduled += 1
            case _:
                self.violations.append(f"unknown event {event}")

    def _effect(self, n: int, name: str, time: float) -> None:
        job = self.unfinished.get(n)
        if not job or name not in job.missing:
            self.violations.append(f"job {n}: the effect {name!r} is repeated or wrong")
            return
        if name == "throttled":
            job.held_until = time + THROTTLE_SECONDS
        job.missing.remove(name)
        if not job.missing:
            del self.unfinished[n]
            self.finished[job.kind] += 1
        if job.kind in ("plain", "tracked"):
            self.latencies.append(time - self._began - n / self._rate)

    def _start(self, n: int, index: int, key: str, time: float) -> None:
        self._running.update([None, key])
        if not (wave := self.unfinished.get(n)):
            return  # its effect is reported as repeated
        wave.starts.update([None, key])
        for level, name, limit in ("queue", None, QUEUE_LIMIT), ("key", key, KEY_LIMIT):
            running, elapsed = self._running[name], time - wave.time
            self.most_running[level] = max(self.most_running[level], running)
            if running > limit["running"]:
                self.violations.append(f"job {n}: {running} jobs of its {level} ran at once")
            if wave.starts[name] > limit["burst"] + limit["rate"] * elapsed:
                self.violations.append(
                    f"job {n}: {wave.starts[name]} jobs of its {level} started in {elapsed:.3f} s")
        if index == THROTTLED and time < wave.held_until:
            self.violations.append(f"job {n}: it started while it was throttled")
