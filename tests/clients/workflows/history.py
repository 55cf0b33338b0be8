"""Checks what a job has done, over all its attempts.

The reference interpreter runs each step once. `History` therefore first checks that every repeated
run had a cause that the rules accept, and then gives the reference the last run of each step.
"""
from collections import defaultdict

from .generate import NEVER, STEP_TIMEOUT
from .reference import allows, entries

ERRORS = ("Declined", "PermanentError", "StepTimeoutError", "StepOverrunError",
          "ChildFailedError cancelled")
VALUES = ("value", "pause", "withdraw", "late")
"""The outcomes with which a step's function returns."""
UNCERTAIN = ("unstorable", "overrun", "cancelled")


class Violation(AssertionError):
    pass


def require(condition, text):
    if not condition:
        raise Violation(text)


class History:
    """`events` are those of the drivers, and the operator's: `signalled`, `died`, `retried`,
    `outage` and `tick`. `stopped` has the ids of the processes that were killed, or shut down
    without a grace period."""

    def __init__(self, case, events, stopped, retries):
        self.case, self.retries = case, retries
        self.entries = dict(entries(case.program))
        self.events = [{**each, "index": index} for index, each in enumerate(events)]
        self._interrupted = set()
        """The attempts that something other than their handler has ended."""
        self._cut_off = set()
        """Those whose steps had no time to finish."""
        attempts = self.find("began")
        for attempt, following in zip(attempts, [*attempts[1:], None]):
            at = attempt["at"]
            ended = self.find("ended", at=at)
            is_last_of_process = not following or following["pid"] != attempt["pid"]
            lost_its_lease = (following and following["attempt"] > attempt["attempt"]
                              and not self.find("failed", at=at))
            if is_last_of_process and attempt["pid"] in stopped:
                self._cut_off.add(at)
            if (not ended or ended[0]["interruption"] or lost_its_lease or at in self._cut_off
                    or "cannot be stored" in ended[0].get("error", "") or self.rejected(at=at)
                    or self.find("withdrawn", at=at) or self.find("outage", attempt, following)):
                self._interrupted.add(at)

    def find(self, event, after=None, before=None, **fields):
        wanted = {"event": event, **fields}.items()
        events = self.events[after["index"] + 1 if after else 0:before and before["index"]]
        return [each for each in events if wanted <= each.items()]

    def first(self, event, after=None, before=None, **fields):
        return next(iter(self.find(event, after, before, **fields)), None)

    def rejected(self, **fields):
        """A step or wait that was reached, and that the library must not start. The job stops."""
        nodes = (self.entries[each["name"]] for each in self.find("reached", **fields))
        return next((node for node in nodes if "rejected" in node), None)

    def end_of_handler(self, at):
        return self.first("failed", at=at) or self.first("returned", at=at)

    def has_suspended(self, at):
        return at not in self._interrupted and not self.end_of_handler(at)

    def has_survived(self, event):
        """Whether the handler went on to a step or a suspension, which saves a failure."""
        at = event["at"]
        return self.has_suspended(at) or self.has_started_a_step(event, self.end_of_handler(at))

    def has_started_a_step(self, after, before=None):
        return any(self.find("ran", each, before, at=after["at"], name=each["name"])
                   for each in self.find("reached", after, before, at=after["at"]))

    def has_saved_a_step(self, at):
        return any("error" not in each and self.find("ran", at=at, name=each["name"])
                   for each in self.find("saw", at=at))

    def open_at_compensation(self):
        """A compensation cancels the children of these entries, and a forced retry sees that."""
        return {each["name"] for hook in self.find("compensated")
                for each in self.find("reached", None, hook)
                if not self.find("saw", None, hook, name=each["name"])}

    def check(self, status):
        self.check_handlers()
        self.check_enclosing_steps()
        runs = defaultdict(list)
        for run in self.find("ran"):
            runs[run["name"]].append(run)
        for name, each in runs.items():
            for run, again in zip(each, each[1:]):
                require(self.may_repeat(run, again), f"the step {name} has run again")
            self.check_own_retries(name, each)
        self.check_keys()
        self.check_stops()
        self.check_hooks()
        self.check_children()
        self.check_deaths()
        self.check_repairs()
        self.check_deadlines()
        if node := self.rejected():
            name = node["name"]
            states = ("waiting", "scheduled", "retrying") if node.get("postpones") else ("dead",)
            require(not any(self.find(each, name=name) for each in ("ran", "row", "saw"))
                    and status["state"] in states and node["rejected"] in status["lastError"],
                    f"the library has not rejected {name}")
            return
        last_runs = sorted((each[-1] for name, each in runs.items()
                            if "undoes" not in self.entries[name]), key=lambda run: run["index"])
        if status["state"] == "completed":
            ending = "value", status["result"]
        elif status["state"] == "cancelled" or "cannot be stored" in status["lastError"]:
            require(self.find("withdrawn") or self.find("left", outcome="unstorable"),
                    f"the job is {status['state']} without a cause")
            ending = None
        else:
            failed = self.first("failed", at=self.find("began")[-1]["at"])
            require(failed, f"the job is {status['state']}, although its handler has not failed")
            ending = "error", failed["error"]
        require(allows(self.case, [(run["name"], self.result_of(run)) for run in last_runs],
                       ending, NEVER, self.open_at_compensation()),
                f"the reference does not allow the effects and {ending}")

    @staticmethod
    def result_of(run):
        text = f"{run['name']}#{run['n']}"
        overrun = f"StepOverrunError step {run['name']} timed out after {STEP_TIMEOUT / 1000} s"
        return {**dict.fromkeys(VALUES, ("value", text)), "overrun": ("error", overrun),
                "declined": ("error", f"Declined {text} 402"),
                "permanent": ("error", f"PermanentError {text}")}.get(run["outcome"])

    def check_keys(self) -> None:
        """A step has one idempotency key, in every attempt and hook, and shares it with none."""
        pairs = {(run["name"], run["key"]) for run in self.find("ran")}
        pairs |= {pair for hook in self.find("compensated") for pair in hook["keys"].items()}
        require(len(pairs) == len(dict(pairs)) == len({key for _, key in pairs}),
                f"the idempotency keys are {sorted(pairs)}")

    def check_stops(self) -> None:
        for stopping in self.find("stopping"):
            for reached in self.find("reached", stopping, at=stopping["at"]):
                name = reached["name"]
                started = any(self.find(each, reached, name=name, at=reached["at"])
                              for each in ("ran", "entered"))
                require(self.entries[name]["within"] or not started,
                        f"the step {name} has started after the request to stop")
        for run in self.find("ran"):
            name, at = run["name"], run["at"]
            if at not in self._cut_off and not self.entries[name]["cancellable"]:
                following = self.first("ran", run, name=name) or self.first("saw", run, name=name)
                require(self.find("left", run, following, name=name, outcome=run["outcome"]),
                        f"the step {name} was cut off, or the job has gone on beside it")

    def check_hooks(self) -> None:
        """A hook can undo every effect: it has each value, and the names of the other steps."""
        hooks = self.find("compensated")
        # Nothing waits for a cancelled job whose lease has expired, so only its last hook counts.
        has_expired = bool(self.find("withdrawn") and self.find("outage", self.find("began")[-1]))
        for hook in hooks[-1:] if has_expired else hooks:
            for left in self.find("left", None, hook):
                name, outcome = left["name"], left["outcome"]
                if outcome in VALUES:
                    require(name in hook["steps"] and name not in hook["uncertain"],
                            f"the hook has not got the value of {name}")
                elif outcome in UNCERTAIN:
                    require(name in hook["steps"] + hook["uncertain"],
                            f"the hook does not know that {name} may have had its effect")
            require(all(self.find("ran", None, hook, name=name) or self.find("entered", name=name)
                        or self.entries[name]["cancellable"] for name in hook["uncertain"]),
                    "a step that has not run is uncertain")
            require(has_expired or not self.find("ran", hook, self.first("retried", hook)),
                    "a step has run after the compensation")
        for retried in self.find("retried"):
            require(not retried["unforced"], "a plain retry has followed the compensation")
        for successor in self.find("succeeded"):
            require(has_expired or self.find("compensated", None, successor)
                    and not self.find("left", successor),
                    "the job's successor has not waited for it and its hook")
            require(not self.find("ran", key=successor["key"]), "a successor has the same key")

    def check_handlers(self):
        for caught in self.find("caught"):
            require(caught["error"].startswith(ERRORS) or "cannot be stored" in caught["error"],
                    f"a handler has caught {caught['error']}")
        for left in self.find("left", outcome="unstorable"):
            require(not self.has_started_a_step(left),
                    f"a step has started after {left['name']}, which could not be saved")
        for ended in self.find("ended"):
            at = ended["at"]
            if self.has_suspended(at) and not self.find("ran", at=at, outcome="postpone"):
                require("error" not in ended, "middleware has seen a suspension as an error")
            for run in self.find("ran", end, at=at) if (end := self.end_of_handler(at)) else ():
                # Straight through, a step would have started at its call.
                was_called = end["event"] == "returned" and self.find(
                    "reached", None, end, at=at, name=run["name"])
                require(was_called or self.entries[run["name"]]["within"],
                        f"the step {run['name']} has started after the handler's end")

    def check_enclosing_steps(self):
        """The function of a step may have effects of its own, so a workflow does not suspend in it,
        and does not call it again once it is saved."""
        for entered in self.find("entered") if self.case.task == "workflow" else ():
            name, at = entered["name"], entered["at"]
            earlier = self.find("saw", None, entered, name=name)
            require(all("error" in each for each in earlier), f"the step {name} has run again")
            if self.has_suspended(at) and not self.entries[name]["cancellable"]:
                require(self.find("saw", entered, name=name, at=at),
                        f"the job has suspended in the step {name}")

    def may_repeat(self, run, again):
        name, at = run["name"], run["at"]
        left = self.first("left", name=name, n=run["n"])
        seen = self.find("saw", run, again, name=name)
        if not left or left["outcome"] == "postpone":
            return not seen and (left or at in self._interrupted or self.end_of_handler(at))
        if left["outcome"] == "unstorable":
            return at in self._cut_off
        if left["outcome"] == "cancelled":
            return not self.has_survived(left)
        if left["outcome"] in VALUES:
            return not seen and at in self._cut_off
        if self.case.task == "task" and self.find("failed", left, again, at=at):
            return True
        if not seen:
            return left["outcome"] in ("declined", "overrun") or not self.has_suspended(at)
        return all(each["at"] == at for each in seen) and not self.has_survived(seen[0])

    def check_own_retries(self, name, runs):
        retries = self.entries[name].get("options", {}).get("retries")
        seen = self.first("saw", name=name)
        if not retries or not seen or not seen.get("error", "").startswith(ERRORS):
            return
        runs = [run for run in runs if run["index"] < seen["index"]]
        failed = [run for run in runs if run["outcome"] in ("declined", "permanent", "overrun")]
        unsure = sum(not self.has_suspended(run["at"]) and run["at"] != seen["at"]
                     for run in failed)
        expected = 1 if failed[-1]["outcome"] == "permanent" else retries + 1
        require(expected <= len(failed) <= expected + unsure,
                f"the step {name} has failed {len(failed)} times with {retries} retries")

    def check_children(self):
        for name, node in self.entries.items():
            if node["op"] == "invoke":
                require(len({each["jobId"] for each in self.find("row", name=name)}) <= 1,
                        f"{name} has created its child twice")
            if node["op"] != "children":
                continue
            rows = {(each["n"], each["jobId"]) for each in self.find("row", name=name)}
            numbers = sorted(n for n, _ in rows)
            require(len(numbers) == len(set(numbers)), f"{name} has created a child twice")
            if seen := self.first("saw", name=name):
                require(numbers == list(range(node["count"]))
                        or name in self.open_at_compensation(), f"{name} has run only {numbers}")
                require(not node["lazy"] or not self.find("listed", seen, name=name),
                        f"the function of {name} was called after its list had won")

    def check_deaths(self):
        """A job dies at once of a saved failure, and otherwise only when its retries are used."""
        failures = 0
        for event in self.events:
            kind, at = event["event"], event.get("at")
            if kind == "retried" or (kind == "failed" and self.has_saved_a_step(at)):
                failures = 0
            failures += kind == "failed"  # the ack of an interrupted attempt may have counted
            if kind != "failed" or at in self._interrupted:
                continue
            died = self.find("died", event, self.first("began", event))
            if self.case.task == "task":
                require(not died and failures == 1, f"a task has kept its failure {event['error']}")
            elif event["error"].startswith(("Declined", "Bug", "StepOverrunError")):
                surely, possibly = self.is_saved(event)
                require(died or not surely, f"a saved failure was retried: {event['error']}")
                require(not died or possibly or failures > self.retries,
                        f"the job has died with retries left: {event['error']}")
            else:
                require(died, f"a permanent error was retried: {event['error']}")

    def is_saved(self, failed):
        """Whether the error that has ended a handler is surely a saved failure, and possibly."""
        seen = self.find("saw", None, failed, error=failed["error"])
        if not seen:
            return False, False
        if seen[0]["at"] != failed["at"]:
            return True, True
        starts = self.find("reached", seen[0], failed, at=failed["at"])
        if self.entries[seen[0]["name"]]["within"]:
            starts += self.find("ran", seen[0], failed)
        return self.has_survived(seen[-1]), bool(starts)

    def check_repairs(self):
        """If no step or child follows a fatal timeout, the wait takes its signal after a retry."""
        for retried in self.find("retried"):
            if not (name := retried["repairs"]):
                continue
            timeout = self.first("saw", name=name)
            later = [each for each in self.find("saw", timeout, retried)
                     if each["name"] != name and "error" not in each
                     and not self.find("saw", None, timeout, name=each["name"])]
            unseen = [run for run in self.find("ran", None, retried)
                      if not self.find("saw", run, timeout, name=run["name"])]
            unseen += [each for each in self.find("reached", None, retried, at=timeout["at"])
                       if self.entries[each["name"]]["op"] in ("children", "invoke")
                       and not any(self.find(event, None, timeout, name=each["name"])
                                   for event in ("row", "saw"))]
            others = {each["name"] for each in self.find("saw", error="StepTimeoutError")}
            if not later and not unseen and others == {name}:
                again = self.first("saw", retried, name=name)
                require(again and "error" not in again, f"a retry has not restarted {name}")

    def check_deadlines(self):
        """In the test mode time is exact: a wait ends in the tick of its signal or its deadline."""
        ticks = self.find("tick")

        def time_of(event):
            return sum(each["ms"] for each in ticks if each["index"] < event["index"])

        for name, node in self.entries.items():
            length = node.get("ms", node.get("until", node.get("options", {}).get("timeoutMs")))
            reached = self.first("reached", name=name)
            if not ticks or length is None or not reached or (
                    node["op"] == "step" or "gets" in node):
                continue
            deadline = time_of(reached) + length
            names = [each + node["suffix"] for each in node.get("signals", [node["name"]])]
            signals = [each for each in self.find("signalled") if each["name"] in names]
            seen = self.first("saw", name=name)
            if seen and (not signals or "error" in seen):
                require(time_of(seen) >= deadline, f"{name} has ended before its deadline")
            for tick in self.find("tick", reached, seen) if not node["cancellable"] else ():
                is_due = time_of(tick) >= deadline or signals and (
                    signals[0]["index"] < tick["index"])
                at = self.find("began", None, tick)[-1]["at"]
                # A wait ends with the handler, or with a step that encloses it.
                is_dropped = self.end_of_handler(at) or any(
                    self.find("saw", name=each, at=at) for each in node["within"])
                require(not is_due or is_dropped or not self.find("reached", name=name, at=at),
                        f"{name} has not woken the job")
