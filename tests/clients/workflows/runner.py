"""Runs generated workflows through a library. It sends their signals, ends their workers, and
retries them as an operator would."""
import itertools
import json
import time

from support.broker import TIMEOUT
from support.flows import FINISHED
from support.programs import HOUR

from .generate import generate
from .history import History, Violation

RETRIES = 2
_IDLE = 0.25  # seconds without an event. It only chooses when to act.


class Run:
    """One workflow."""

    def __init__(self, case, flow):
        self.case, self.flow = case, flow
        self.events = flow.app.events.of(flow.id)
        self.status = None
        self._late = dict(case.late)
        self._deaths = []
        for name in case.early:
            self.signal(name)

    def note(self, event, **fields):
        self.events.append({"event": event, **fields})

    def signal(self, name):
        if self.flow.try_call("signal", name, name.upper()).get("value"):
            self.note("signalled", name=name)

    def attempt(self):
        """The events of the last attempt."""
        began = self.flow.find("began")
        return [each for each in self.events if began and each.get("at") == began[-1]["at"]]

    def is_halted(self, pid):
        return any(run["pid"] == pid and not self.flow.find("left", name=run["name"], n=run["n"])
                   for run in self.flow.find("ran", outcome="halt"))

    def act(self, read_status):
        """Sends the signals that are due, and notices the job's end. Returns whether it acted."""
        attempt = self.attempt()
        kinds = {each["event"] for each in attempt}
        rests = any(each["event"] == "ended" and not each["interruption"] for each in attempt)
        # A shutdown can interrupt an attempt whose suspension is already on its way.
        rests = rests or read_status and self.flow.status().get("suspended")
        # Every other job gets its signals while its attempt may still run.
        due = [name for name in self._late if self.flow.find("reached", name=name)
               and (rests if name in self.case.patient else "ended" in kinds or self.case.seed % 2)]
        for name in due:
            self.signal(self._late.pop(name))
        may_have_ended = kinds & {"returned", "failed"} or any(
            each.get("outcome") == "unstorable" or each["event"] == "ended" and "error" in each
            for each in attempt)
        if read_status or ("ended" in kinds and may_have_ended):
            if (status := self.flow.status())["state"] in FINISHED:
                return self.finish(status)
        return bool(due)

    def finish(self, status):
        """Retries a dead job until it dies twice at the same place."""
        failed = [each["error"] for each in self.attempt() if each["event"] == "failed"]
        seen = self.flow.find("saw")
        place = "".join(failed).partition("#")[0], {(each["name"], "error" in each)
                                                    for each in seen}
        if status["state"] == "dead":
            self.note("died", error=status["lastError"][:300])
        if status["state"] != "dead" or place in self._deaths:
            self.status = status
            return True
        self._deaths.append(place)
        timeouts = [each["name"] for each in seen if each.get("error") == "StepTimeoutError"
                    and each["name"] in self.case.repairs and failed == ["StepTimeoutError"]]
        if repairs := timeouts and timeouts[-1]:
            self.signal(self.case.repairs[repairs])
        self.note("retried", repairs=repairs)
        self.flow.call("retry")
        return True

    def violation(self, stopped):
        try:
            if not self.status:
                raise Violation(f"the job has not ended: {self.flow.status()}")
            History(self.case, self.events, stopped, RETRIES).check(self.status)
        except Violation as error:
            events = (" ".join(str(value) for key, value in each.items()
                               if key not in ("job", "pid")) for each in self.events)
            return "\n  ".join([f"seed {self.case.seed}: {error}", json.dumps(vars(self.case)),
                                *events])


def violations(app, seeds, **options):
    """Runs a workflow for each seed, and describes the first that have broken a rule."""
    app.tasks["workflow"]["retries"] = app.tasks["task"]["retries"] = RETRIES
    tick = HOUR if app.captured else 10
    cases = [generate(seed, halts=not app.captured, tick=tick, **options) for seed in seeds]
    size = 20 if app.captured else 100
    found = []
    for batch in (cases[first:first + size] for first in range(0, len(cases), size)):
        runs = []
        for task in ("workflow", "task"):
            if group := [case for case in batch if case.task == task]:
                runs += map(Run, group, app.submit_all([case.program for case in group], task))
        stopped = (_in_the_test_mode if app.captured else _with_workers)(app, runs)
        found += filter(None, (run.violation(stopped) for run in runs))
        if found:
            break
        if app.captured:
            app.client.capture("clear")
    return found


def _in_the_test_mode(app, runs):
    """Time passes only when no job can do anything."""
    for _ in range(100):
        for _ in range(100):
            before = len(app.events.find("began"))
            app.run()
            acted = [run.act(False) for run in runs if not run.status]
            if not any(acted) and before == len(app.events.find("began")):
                break
        if not (runs := [run for run in runs if not run.status]):
            break
        for run in runs:
            run.note("tick", ms=HOUR)
        app.client.capture("skip", ms=HOUR)
    return set()


def _with_workers(app, runs):
    """Kills the worker or shuts it down, in turn, when some jobs hang in a step."""
    endings = itertools.cycle(["stop", "kill"])
    stopped = set()
    worker = app.work(concurrency=40, graceMs=0)
    sizes, changed_at, read_at = {}, time.monotonic(), 0
    while runs := [run for run in runs if not run.status]:
        if time.monotonic() > changed_at + TIMEOUT:
            break
        time.sleep(0.03)
        is_idle = time.monotonic() > max(changed_at, read_at) + _IDLE
        read_at = time.monotonic() if is_idle else read_at
        for run in runs:
            if sizes.get(run) != len(run.events):
                sizes[run], changed_at = len(run.events), time.monotonic()
            elif not is_idle:
                continue
            run.act(is_idle and time.monotonic() > changed_at + 4)
        halted = sum(run.is_halted(worker.pid) for run in runs)
        if halted > len(sizes) // 12 or (halted and is_idle):
            getattr(worker, next(endings))()
            stopped.add(worker.pid)
            worker = app.work(concurrency=40, graceMs=0)
            changed_at = time.monotonic()
    worker.kill()
    return stopped
