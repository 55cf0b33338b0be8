"""The level that docs/api/conditions.md gives to what a simulation did to its jobs. Times are in minutes."""
from itertools import pairwise
from math import ceil
from typing import NamedTuple

from alarm_causes import Job
from alarm_simulation import ACTIONS, ONSET, Simulation

LATE = 3  # the broker may be this late, and is never early
TOLERANCE, TIMEOUT = 5, 60  # the defaults
TIME_TO_START = 2  # for a consumer, once work is due


class Sample(NamedTuple):
    waiting: int
    wait: float
    progress: int


def per_hour(rate: str) -> int:
    return int(rate.removesuffix("/h"))


class Model:
    def __init__(self, run: Simulation) -> None:
        self.run, self.options = run, run.cause.options
        self.tasks: tuple[str | None, ...] = (None,) if run.is_stream else run.cause.tasks
        self.is_sliding = self.options.get("rateWindow") == "sliding"
        for_rate = 60 if self.is_sliding else 2 * 60 / per_hour(self.options["rate"]) if "rate" in self.options else 0
        self.least_tolerance = run.tolerated or TOLERANCE + for_rate
        self.samples: list[Sample] = []
        self.is_growing = False
        self.warnings: list[bool] = []  # for each minute, whether the queue needed action

    def running_time(self, task: str | None) -> float:
        """How long a job may run."""
        timed = [(job.ended, job.duration) for job in self.run.jobs
                 if job.state == "completed" and job.duration is not None and task in (None, job.task)]
        if len(timed) < 3:
            return max(self.least_tolerance, TIMEOUT if self.run.running else 0)
        longest = sorted(dict(sorted(timed)).values())  # of each minute
        return max(self.least_tolerance, 3 * longest[ceil(0.9 * len(longest)) - 1])

    def tolerance(self, task: str | None = None) -> float:
        return self.run.tolerated or self.running_time(task)

    def rate_allows(self, option: str, key: str | None = None) -> float:
        """The time of the next start under a rate."""
        if option not in self.options:
            return 0
        count = per_hour(self.options[option])
        starts = sorted(job.started for job in self.run.jobs if job.started >= ONSET and key in (None, job.key))
        if self.is_sliding:
            return starts[-count] + 60 if len(starts) >= count else 0
        return starts[-1] + 60 / count if starts else 0

    def ages(self, now: float) -> list[tuple[Job, float]]:
        """The unfinished jobs, without the time that was asked for."""
        run = self.run
        keys = set(run.keys) - run.held_keys or run.keys  # holds on all keys excuse none
        asked = {key: max(run.asked_until, self.rate_allows("partitionRate", key)) for key in keys}
        return [(job, now - max(job.due, asked[job.key])) for job in run.unfinished() if job.key in keys]

    def older(self, now: float, minutes: float, *states: str) -> list[Job]:
        return [job for job, age in self.ages(now) if age > minutes and job.state in states]

    def stalled(self, now: float, task: str | None, *states: str) -> list[Job]:
        """The overdue jobs of a task that has made no progress within its tolerance."""
        if now - self.run.progress(task) <= self.tolerance(task):
            return []
        return [job for job in self.older(now, self.tolerance(task), *states) if task in (None, job.task)]

    def failing(self, now: float, task: str | None) -> list[Job]:
        """The overdue failing jobs of a task, unless its progress excuses them. A few completions do not."""
        overdue = [job for job in self.older(now, self.tolerance(task), "failed") if task in (None, job.task)]
        recent = [action for at, job, action in self.run.attempts
                  if now - self.least_tolerance <= at < now and task in (None, job.task)]
        if 0 < 9 * recent.count("complete") < min(len(overdue), recent.count("fail")):
            return overdue
        return self.stalled(now, task, "failed")

    def hanging(self, now: float, task: str | None) -> list[Job]:
        allowed = self.running_time(task)
        return [job for job in self.stalled(now, task, "running") if now - job.due > allowed]

    def is_unserved(self, now: float, minutes: float) -> bool:
        """Whether the queue has no consumer, and work has been due for that long, or for the tolerated wait."""
        run = self.run
        if run.state not in ("absent", "stopped") or now - run.polled < 2:
            return False
        jobs = self.stalled(now, None, "waiting", "failed") if run.tolerated else [
            job for job, age in self.ages(now) if age >= minutes]
        return any(job.visible <= now for job in jobs)

    def has_stopped(self, now: float) -> bool:
        """Whether work is overdue, and nothing has progressed within the tolerance."""
        run = self.run
        if self.is_unserved(now, TIME_TO_START):
            return True
        for task in self.tasks:
            started = {job.key for job in self.stalled(now, task, "running", "failed")}
            blocked = {job.key for job in self.older(now, self.tolerance(task), "waiting") if run.is_ordered}
            if started & blocked or started and run.is_skipping:
                return True
            if len(self.failing(now, task) + self.hanging(now, task)) >= 5:
                return True
        # Hooks have their own queue, which declares no wait.
        if run.cause.hook == "failed" and any(now - at > TOLERANCE for at in self.ends("dead")):
            return True
        return bool(self.stalled(now, None, "waiting")) and self.rate_allows("rate") < now

    def ends(self, *states: str) -> list[int]:
        return [job.ended for job in self.run.jobs if job.ended is not None and job.state in states]

    def is_losing(self, now: int) -> bool:
        losses = [] if self.options.get("lossExpected") else ["dead"] if "ttl" in self.options else ["dead", "expired"]
        if "expired" in losses and self.ends("removed") or self.run.cause.hook == "dlq" and self.ends("dead"):
            return True
        for task in self.run.cause.tasks:
            ends = [(job.ended, job) for job in self.run.jobs if job.task == task and job.ended is not None]
            completed = max((at for at, job in ends if job.state == "completed"), default=-1)
            ended = [job for at, job in ends if at > min(now - 15, completed)]
            if sum(job.state in losses for job in ended) >= max(10, len(ended) / 2):
                return True
        return False

    def has_grown(self, period: int) -> bool:
        """Whether the waiting jobs and their wait have grown over three periods while jobs progressed."""
        if len(self.samples) < 3 * period:
            return False
        parts = [self.samples[-n * period:][:period] for n in (3, 2, 1)]
        bounds = [(min(each.waiting for each in part), *map(max, zip(*part))) for part in parts]
        return all(old < new for pair in pairwise(bounds) for old, new in zip(*pair))

    def sample_backlog(self, now: int) -> None:
        """Under a rate, only an hour of growth counts."""
        waits = [age for job, age in self.ages(now) if age >= 0 and job.state != "running" and job.visible <= now]
        self.samples.append(Sample(len(waits), max(waits, default=0), self.run.progress()))
        self.is_growing = self.samples[-1].wait >= 2 and (
            self.is_growing and len(waits) > self.samples[-6].waiting
            or any(map(self.has_grown, [20] if "rate" in self.options else [2, 5, 20])))

    def is_behind(self, now: int) -> bool:
        overdue = self.older(now, self.least_tolerance, "waiting")
        if self.run.tolerated:
            return bool(overdue)
        finished = [job for at, job, action in self.run.attempts if action == "complete" and at >= now - 2]
        return self.is_growing or any(new.priority > old.priority and new.due > old.due
                                      for old in overdue for new in finished)

    def failures(self, since: float, task: str | None = None) -> list[bool]:
        """For each attempt, whether it failed."""
        return [ACTIONS[action][0] in ("failed", "dead", "expired") for at, job, action in self.run.attempts
                if at > since and action != "unknown" and task in (None, job.task)]

    def needs_action(self, now: int) -> bool:
        for task in self.tasks:
            failed = self.failures(now - 15, task)
            # The broker stores the failures of unnamed jobs at intervals of real time.
            is_failing = task and sum(failed) >= max(5, len(failed) / 10)
            hangs = any(now - job.started > self.running_time(task) for job in self.hanging(now, task))
            if is_failing or hangs or self.stalled(now, task, "postponed"):
                return True
        return self.is_behind(now) or self.is_unserved(now, 0)

    def levels(self, now: int) -> set[str | None]:
        """The right levels. It must be called once for each minute."""
        self.sample_backlog(now)
        self.warnings.append(self.needs_action(now))
        if self.is_losing(now) or self.has_stopped(now - LATE):
            return {"critical"}
        levels: set[str | None] = {"critical"} if self.has_stopped(now) else set()
        recent = self.warnings[-LATE - 1:]
        if self.run.state == "paused" or self.ends("dead", "expired", "removed") or all(recent):
            return levels | {"warning"}
        # The broker also repeats the event of an unknown task in real time.
        has_errors = sum(self.failures(0)) >= 3 or any(action == "unknown" for _, _, action in self.run.attempts)
        return levels | ({None, "warning"} if any(recent) or has_errors else {None})
