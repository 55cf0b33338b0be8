"""Runs generated workflows through a library. It sends their signals and messages, disturbs their
workers, and retries them as an operator would."""
import itertools
import json
import time
from collections.abc import Callable, Sequence

from harness.flows import FINISHED, Application
from harness.programs import HOUR, step
from support.waiting import TIMEOUT, eventually

from .generate import Options, generate
from .history import UNCERTAIN, VALUES, History, Violation

RETRIES = 2
LEASE = 2
_IDLE = 0.25  # seconds without an event. It only chooses when to act.


class Run:
    """One workflow."""

    def __init__(self, case, flow):
        self.case, self.flow = case, flow
        self.events = flow.app.events.of(flow.id)
        self.status = None
        self.may_postpone = '"postpones"' in json.dumps(case.program)
        self._late = dict(case.late)
        self._messages = dict(case.messages)
        self._hook = flow.app.settings.get("sagas", {}).get(case.task)
        self._successor = None
        self._deaths = []
        for name in case.early:
            self.signal(name)

    def note(self, event, **fields):
        self.events.append({"event": event, **fields})

    def signal(self, name):
        if self.flow.try_call("signal", name, name.upper()).get("value"):
            self.note("signalled", name=name)

    def send(self, name: str) -> bool:
        """Sends each message twice. A dead job accepts none, and gets them after its retry."""
        return all("error" not in self.flow.try_call("send", topic, value, id=value)
                   for topic, value in self._messages[name] * 2) and bool(self._messages.pop(name))

    def attempt(self):
        """The events of the last attempt."""
        began = self.flow.find("began")
        return [each for each in self.events if began and each.get("at") == began[-1]["at"]]

    def hanging(self, pid: int) -> list[dict]:
        """The steps that wait for their worker to be disturbed."""
        return [run for run in self.flow.find("ran", pid=pid) if run["outcome"] in ("halt", "pause")
                and not self.flow.find("left", name=run["name"], n=run["n"])
                and not self.flow.find("ended", at=run["at"])]

    def reuse_id(self) -> None:
        """Starts a job with the same id and step, if possible while this one still runs."""
        self._successor = f"after {self.flow.id}"
        program = [step(self.flow.find("ran")[0]["name"])]
        self.flow.app.client.send([{"task": self.case.task, "jobId": self.flow.id,
                                    "args": {"program": program, "key": self._successor}}])

    def is_compensated(self, status: dict) -> bool:
        hooks = self.flow.find("compensated", state=status["state"])
        if status["state"] == "dead":
            return len(hooks) > len(self._deaths) and (
                not self._hook or status.get("compensation") == "compensated")
        if hooks and self.flow.find("outage"):  # a late save causes another notice
            left, last = self.flow.find("left"), hooks[-1]
            values = {each["name"] for each in left if each["outcome"] in VALUES}
            others = {each["name"] for each in left if each["outcome"] in UNCERTAIN}
            return (any(each["event"] == "ended" for each in self.attempt())
                    and values <= set(last["steps"])
                    and others <= {*last["steps"], *last["uncertain"]})
        return status["state"] == "completed" or bool(hooks)

    def finish_cancelled(self) -> bool:
        events = self.flow.app.events
        ran = events.find("ran", job=self._successor)
        if ran and self.is_compensated({"state": "cancelled"}):
            later = {id(each) for each in events.all[events.all.index(ran[0]):]}
            self.events.insert(len(self.events) - sum(id(each) in later for each in self.events),
                               {"event": "succeeded", "key": ran[0]["key"]})
            self.status = {"state": "cancelled"}
        return bool(self.status)

    def finish_postponed(self) -> bool:
        """Ends the test of a job that waits for a correction of its code."""
        status = self.flow.status()
        if "CodeError" in (status.get("lastError") or "") and status["state"] != "running":
            self.status, self.events = status, list(self.events)
            self.flow.call("cancel")
        return bool(self.status)

    def act(self, read_status):
        """Sends the signals that are due, and notices the job's end. Returns whether it acted."""
        if self._successor:
            return self.finish_cancelled()
        # A handler with a second branch may return, which completes its job after all.
        if self.flow.find("withdrawn") and '"race"' not in json.dumps(self.case.program):
            self.reuse_id()
            return True
        if self.may_postpone and self.finish_postponed():
            return True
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
        due += [name for name in list(self._messages)
                if self.flow.find("reached", name=name) and self.send(name)]
        may_have_ended = kinds & {"returned", "failed", "withdrawn"} or any(
            each.get("outcome") == "unstorable" or each["event"] == "ended" and "error" in each
            for each in attempt)
        if read_status or ("ended" in kinds and may_have_ended):
            if (status := self.flow.status())["state"] in FINISHED:
                return self.finish(status)
        return bool(due)

    def finish(self, status):
        """Retries a dead job until it dies twice at the same place."""
        if self._hook is not None and not self.is_compensated(status):
            return False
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
        unforced = bool(self._hook) and "error" not in self.flow.try_call("retry")
        self.note("retried", repairs=repairs, unforced=unforced)
        if not unforced:
            self.flow.call("retry", **({"force": True} if self._hook else {}))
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


def violations(app: Application, seeds: Sequence[int], options: Options) -> list[str]:
    """Runs a workflow for each seed, and describes the first that have broken a rule."""
    app.tasks["workflow"]["retries"] = app.tasks["task"]["retries"] = RETRIES
    cases = [generate(seed, options) for seed in seeds]
    size = 20 if app.captured else 100
    found = []
    for batch in (cases[first:first + size] for first in range(0, len(cases), size)):
        runs = []
        for task in ("workflow", "task"):
            if group := [case for case in batch if case.task == task]:
                runs += map(Run, group, app.submit_all([case.program for case in group], task))
        stopped = _in_the_test_mode(app, runs) if app.captured else _with_workers(
            _Workers(app, is_gentle="halt" not in options.disturbances), runs)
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
            outcome = app.client.capture("run")
            assert "error" not in outcome or outcome["error"] == "CodeError" and any(
                run.may_postpone and not run.status for run in runs), outcome
            acted = [run.act(False) for run in runs if not run.status]
            if not any(acted) and before == len(app.events.find("began")):
                break
        if not (runs := [run for run in runs if not run.status]):
            break
        for run in runs:
            run.note("tick", ms=HOUR)
        app.client.capture("skip", ms=HOUR)
    return set()


class _Workers:
    """One worker at a time, and the ways to disturb it."""

    def __init__(self, app: Application, is_gentle: bool) -> None:
        self.stopped: set[int] = set()
        """The processes that have ended without a grace period."""
        self._app = app
        self._proxy = app.proxy() if is_gentle else None
        self._disturbances = itertools.cycle(
            [self._deploy, self._outage, self._deploy] if is_gentle else [self._stop, self._kill])
        self._start()

    def disturb(self, runs: list[Run]) -> None:
        next(self._disturbances)(runs)

    def _start(self) -> None:
        self.worker = self._app.work(self._proxy, concurrency=40,
                                     graceMs=TIMEOUT * 1000 if self._proxy else 0)

    def _stop(self, runs: list[Run]) -> None:
        self.worker.stop()
        self._kill(runs)

    def _kill(self, _: list[Run]) -> None:
        self.worker.kill()
        self.stopped.add(self.worker.pid)
        self._start()

    def _deploy(self, runs: list[Run]) -> None:
        logged = self._logs("stopping;")
        self.worker.process.terminate()
        self._app.events.until(logged)
        for run in runs:
            for each in run.hanging(self.worker.pid):
                run.note("stopping", at=each["at"])
        eventually(lambda: self._resume(runs) or self.worker.process.poll() == 0)
        self._start()

    def _outage(self, runs: list[Run]) -> None:
        """It outlasts the leases. Half of the steps end at its start, and the others at its end."""
        logged = self._logs("cannot renew lease")
        self._proxy.is_down = True
        self._resume(runs[::2])
        self._app.events.until(logged)
        time.sleep(LEASE / 2)  # the rest of the simulated outage
        self._resume(runs)
        for run in runs:
            run.note("outage")
        self._proxy.is_down = False

    def _resume(self, runs: list[Run]) -> None:
        for run in runs:
            for each in run.hanging(self.worker.pid):
                run.flow.open(f"{each['name']}#{each['n']}")

    def _logs(self, text: str) -> Callable[[], bool]:
        return lambda: any(text in each["text"]
                           for each in self._app.events.find("log", pid=self.worker.pid))


def _with_workers(workers: _Workers, runs: list[Run]) -> set[int]:
    """Disturbs the worker when some jobs hang in a step."""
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
        halted = sum(bool(run.hanging(workers.worker.pid)) for run in runs)
        if halted > len(sizes) // 12 or (halted and is_idle):
            workers.disturb(runs)
            changed_at = time.monotonic()
    workers.worker.kill()
    return workers.stopped
