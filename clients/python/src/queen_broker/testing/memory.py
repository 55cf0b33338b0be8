"""The broker's rules for the steps of one job, in memory. Only the test mode uses it."""
import itertools
from collections import Counter
from collections.abc import Callable
from operator import itemgetter
from time import time
from typing import Any, NamedTuple

from ..base.arguments import to_json
from ..base.durations import LONGEST_WAIT, MAX_WAIT
from ..base.iso import parse_time
from ..errors import BrokerError, StepError
from ..jobs.steps.journal import FAILURES
from ..jobs.steps.takes import TAKEN

_MAX_BYTES = 64 * 2**20  # of all values; the broker's limit
_MAX_SIGNALS = 1000  # the broker's limit
_events = itertools.count()  # orders those of one millisecond

_Time = tuple[int, int]
"""The clock, and a number of `_events`."""


class _Event(NamedTuple):
    """What finishes a wait: a signal, a message, the end of its children or its deadline."""

    at: _Time
    kind: str
    wait: Any
    source: Any = None
    """The signal or the message."""


class StoredSteps:
    """`now` is the test mode's clock in milliseconds. A StepError is a rejection."""

    def __init__(self, has_joined: Callable[[str], bool], join: Callable[[str], Any],
                 stop: Callable[[str], None], restarts: int = 0) -> None:
        """The functions take the name of a step. `has_joined` says whether its children have all
        finished, `join` then returns their counts, and `stop` cancels them."""
        self.entries: dict[str, Any] = {}
        self.pending: dict[str, Any] = {}
        self.signals: dict[str, Any] = {}
        self.failed_step: str | None = None
        self.suspension: list[str] = []
        self.owned: set[str] = set()
        """The joins that own their child."""
        self.restarts = restarts
        self.counts_read = True
        """Whether read messages count towards the limit."""
        self._forgotten = Counter[str]()
        self._interrupted: set[str] = set()
        self._message_ids: set[str] = set()
        self._unread: dict[str, Any] = {}
        self._read: dict[str, Any] = {}  # by the name of the wait
        self._has_new_topic = False
        """Whether a topic has got its first unread message since the job was suspended."""
        self._waking: tuple[list[str], int] | None = None
        """The waits that a wake has left to the handler, and its time, until the job goes on."""
        self._has_joined = has_joined
        self._join = join
        self._stop = stop
        self._seq = itertools.count(1)

    @property
    def is_empty(self) -> bool:
        return not any([self.entries, self.pending, self.signals, self.restarts, self._forgotten,
                        self._interrupted, self._message_ids])

    def listing(self, now: int) -> Any:
        def names(kind: str) -> set[str]:
            return {name for name, each in self.entries.items()
                    if each["kind"] == kind and not (each.get("sleep") or each.get("stop"))}

        return {"steps": list(self.entries.values()), "signals": list(self.signals.values()),
                "pending": self._remaining(list(self.pending), now),
                "messages": list(self._unread.values()), "timedOut": sorted(names("timeout")),
                "unread": Counter(each["topic"] for each in self._unread.values()),
                "uncertain": sorted((self._interrupted - names("step")) | names("unstorable")),
                "restarts": self.restarts, "forgotten": self._forgotten}

    def write(self, item: Any, now: int) -> Any:
        if item["op"] == "await":
            return self._await(item["waits"], item["suspend"], now)
        name = item["name"]
        if item["op"] == "fail":
            self.failed_step = name
            if self.pending.get(name, {}).get("kind") == "attempt":
                del self.pending[name]
            if item["forget"] and self.entries.get(name, {}).get("kind") in FAILURES:
                del self.entries[name]
            return {"status": "saved"}
        if item["op"] == "release":
            return self._release(name)
        if item["kind"] == "interrupted":
            self._interrupted.add(name)
            return {"status": "saved"}
        if name in self.entries:
            return {**self.entries[name], "status": "exists"}
        if item["kind"] == "attempt":  # the test mode skips every back-off
            self.pending[name] = {**item, "deadline": now}
            return {"status": "saved", "remainingMs": 0}
        size = 0 if item["kind"] == "unstorable" else len(to_json(item["value"]).encode())
        if size + sum(each.get("bytes", 0) for each in self.entries.values()) > _MAX_BYTES:
            raise StepError(f"the steps of a job can hold at most {_MAX_BYTES} bytes")
        if name in self.owned:
            self._stop(name)
        return {"status": "saved", "seq": self._finish(item, bytes=size)["seq"]}

    def add_wait(self, wait: Any, now: int) -> None:
        length = wait.get("timeoutMs", MAX_WAIT * 1000)
        if "until" in wait:
            length = max(int((parse_time(wait["until"]).timestamp() - time()) * 1000) - now, 0)
        if length > LONGEST_WAIT * 1000:
            raise StepError("a wait can last at most ten years")
        kind = "join" if wait.get("join") else "receive" if "topics" in wait else "wait"
        self.pending[wait["name"]] = {**wait, "kind": kind, "deadline": now + length,
                                      "event": next(_events)}

    def note_joins(self, now: int) -> None:
        """Gives a time to each join whose children have just finished."""
        for name, wait in self.pending.items():
            if wait["kind"] == "join" and not self._has_joined(name):
                wait.pop("joined", None)  # a dead child may have been retried
            elif wait["kind"] == "join":
                wait.setdefault("joined", (now, next(_events)))

    def resume(self, now: int) -> bool:
        """Returns whether a suspended job must run again.

        Only the handler's `await` takes a message, because new code may receive other topics. If a
        message may finish a wait, all waits are left to that request, which orders their events.
        A message of another topic wakes only a job that waits for nothing but one receive.
        """
        waits = [self.pending[name] for name in self.suspension if name in self.pending]
        only_receives = len(waits) == 1 and "topics" in waits[0]
        topics = {topic for wait in waits for topic in wait.get("topics", ())}
        if not any(only_receives or each["topic"] in topics for each in self._unread.values()):
            return self._finish_waits(self.suspension, now)
        if resumes := bool(
                self._events(self.suspension, now) or only_receives and self._has_new_topic):
            self._waking = [each["name"] for each in waits if not each.get("join")], now
        return resumes

    def take_waking_message(self) -> None:
        """Call it when the job dies or is cancelled, so that its failure hook sees that message."""
        if self._waking:
            self._finish_waits(*self._waking)

    def _finish_waits(self, names: list[str], now: int) -> bool:
        """Finishes them in the order of their events. Returns whether any is finished.

        The handler may react by leaving a wait or by reaching a new one. A signal or a message
        therefore finishes alone, and nothing else passes one that is untaken.
        """
        if any(name in self.entries for name in names):
            return True
        if not (events := self._events(names, now)):
            return False
        self._apply(events[0])
        if events[0].kind not in TAKEN:
            taken = self._taken()
            untaken = [each["at"] for each in self._unread.values()] + [
                each["at"] for name, each in self.signals.items() if name not in taken]
            for event in events[1:]:
                if all(event.at < each for each in untaken):
                    self._apply(event)
        return True

    def _apply(self, event: _Event) -> None:
        _, kind, wait, source = event
        name, fields = wait["name"], {"value": source and source["value"]}
        if kind == "signal":
            fields["signal"] = source["name"]
        elif kind == "message":
            fields["topic"], self._read[name] = source["topic"], self._unread.pop(source["id"])
        elif kind == "children":
            fields["value"] = counts = self._join(name)
            if event.at > _deadline_of(wait) and counts["completed"] < counts["total"]:
                kind, fields["value"] = "timeout", None
        if name in self.owned or kind == "timeout" and _cancels(wait):
            self._stop(name)
        self._finish(wait, kind=kind, **fields)

    def signal(self, name: str, value: object, now: int, is_dead: bool) -> bool:
        is_late = self.entries.get(name, {}).get("kind") == "timeout" and not is_dead and all(
            name not in each.get("signals", ()) for each in self.pending.values())
        if name in self.signals or is_late:
            return False
        self._require_room()
        self.signals[name] = {"name": name, "value": value, "at": (now, next(_events))}
        return True

    def send(self, topic: str, message: Any, now: int, is_finished: bool) -> bool:
        if message["id"] in self._message_ids:
            return False
        if is_finished:
            raise BrokerError("a finished job cannot get a message (status 409)", 409, "conflict")
        self._require_room()
        self._message_ids.add(message["id"])
        self._has_new_topic |= all(each["topic"] != topic for each in self._unread.values())
        self._unread[message["id"]] = {**message, "topic": topic, "at": (now, next(_events))}
        return True

    @property
    def has_unread(self) -> bool:
        return bool(self._unread)

    @property
    def has_read(self) -> bool:
        return bool(self._read)

    def knows(self, message_id: str) -> bool:
        return message_id in self._message_ids

    def take_messages_of(self, earlier: "StoredSteps") -> None:
        self._unread, earlier._unread = earlier._unread, {}
        self._message_ids, self.counts_read = set(earlier._message_ids), False

    def take_signals_of(self, earlier: "StoredSteps") -> None:
        taken = earlier._taken()
        self.signals = {name: each for name, each in earlier.signals.items() if name not in taken}

    def drop_unread(self) -> None:
        self._message_ids -= self._unread.keys()
        self._unread.clear()

    def repair(self, forget: list[str], now: int) -> None:
        """Prepares the retry of a dead job."""
        known = {*self.entries, *self.pending, *self.signals, *self._interrupted, self.failed_step}
        if unknown := [name for name in forget if name not in known]:
            raise BrokerError(f"the job has no step {unknown[0]} (status 400)", 400)
        self._forgotten.update(set(forget))
        self._interrupted -= set(forget)
        for name in forget:
            record = self.entries.pop(name, None) or self.pending.pop(name, None)
            self.signals.pop(record.get("signal", "") if record else name, None)
        self.owned -= set(forget)
        for name in self.reopened():
            if (entry := self.entries.pop(name)).get("join"):
                rules = {key: entry.get(key)
                         for key in ("parent", "cancelOnTimeout", "owned", "requiresAll")}
                self.add_wait({"name": name, "join": True, **rules}, now)

    def reopened(self) -> list[str]:
        """Returns the finished waits for which a dead job waits again when it is retried."""
        names, created = [], -1
        died_of_child = self.entries.get(self.failed_step or "", {}).get("join")
        for name, entry in reversed(list(self.entries.items())):
            if entry["kind"] in ("step", "unstorable", *FAILURES):
                break
            has_killed = entry["kind"] == "timeout" and name == self.failed_step
            has_gone_on = name in self.owned and (not died_of_child or created > entry["ended"])
            if has_killed or entry["kind"] == "children" and not has_gone_on:
                names.append(name)
            created = max(created, entry["event"] if entry.get("join") else -1)
        return names

    def _release(self, name: str) -> Any:
        kind = self.entries.get(name, {}).get("kind")
        if kind == "message":
            messages = sorted([self._read.pop(name), *self._unread.values()], key=itemgetter("at"))
            self._unread = {each["id"]: each for each in messages}
        if kind in ("message", "signal"):
            del self.entries[name]
        return {"status": "saved"}

    def _require_room(self) -> None:
        messages = self._message_ids if self.counts_read else self._unread
        if len(self.signals) + len(messages) >= _MAX_SIGNALS:
            raise BrokerError(
                f"a job can have at most {_MAX_SIGNALS} signals and messages (status 409)", 409)

    def _await(self, waits: list[Any], suspend: bool, now: int) -> Any:
        names, taken = [each["name"] for each in waits], self._taken()
        for wait in (each for each in waits if each["name"] not in self.entries):
            if used := taken.intersection(wait.get("signals", ())):
                return {"status": "rejected", "name": wait["name"],
                        "error": f"an earlier wait has taken the signal {min(used)}; use messages "
                                 "for an event that repeats"}
            if wait.get("stop") and wait["name"] not in self.pending:
                return {"status": "rejected", "name": wait["name"],
                        "error": "the step has no children"}
            if wait["name"] not in self.pending:
                self.add_wait(wait, now)
            elif wait.get("stop"):
                self.pending[wait["name"]] |= {"deadline": now, "stop": True}
            elif "topics" in wait and "topics" in (stored := self.pending[wait["name"]]):
                # The old topics stay, because their senders may not have changed.
                stored["topics"] = list(dict.fromkeys(stored["topics"] + wait["topics"]))
        if not self._finish_waits(names, now) and suspend:
            self.suspension, self._has_new_topic, self._waking = names, False, None
            return {"status": "suspended"}
        return {"status": "saved", "pending": self._remaining(names, now),
                "steps": [each for name, each in self.entries.items() if name in names]}

    def _events(self, names: list[str], now: int) -> list[_Event]:
        """Returns the event of each wait that has one, the earliest first."""
        self.note_joins(now)
        taken = self._taken()
        found = (self._event_of(self.pending[name], names, taken, now)
                 for name in dict.fromkeys(names) if name in self.pending)
        return sorted(filter(None, found), key=lambda event: event.at)

    def _event_of(self, wait: Any, names: list[str], taken: set[str], now: int) -> _Event | None:
        """A message or a join after the deadline is too late. A signal is not, because its sender
        was told that it is stored. Nor is a join that would have cancelled its children."""
        deadline = _deadline_of(wait)
        if signals := [self.signals[name] for name in wait.get("signals", ())
                       if name in self.signals and name not in taken]:
            first = min(signals, key=itemgetter("at"))
            return _Event(first["at"], "signal", wait, first)
        message = "topics" in wait and self._next_message(wait, names)
        if message and message["at"] < deadline:
            return _Event(message["at"], "message", wait, message)
        if "joined" in wait and (wait["joined"] < deadline or _cancels(wait)):
            return _Event(wait["joined"], "children", wait)
        return _Event(deadline, "timeout", wait) if wait["deadline"] <= now else None

    def _next_message(self, wait: Any, names: list[str]) -> Any:
        """A topic belongs to the last of the named waits that has it."""
        newer = (self.pending.get(name, {}) for name in names[names.index(wait["name"]) + 1:])
        topics = set(wait["topics"]).difference(*(each.get("topics", ()) for each in newer))
        return next((each for each in self._unread.values() if each["topic"] in topics), None)

    def _finish(self, item: Any, **fields: Any) -> Any:
        self._waking = None
        self.pending.pop(item["name"], None)
        entry = self.entries[item["name"]] = {**item, **fields, "seq": next(self._seq),
                                              "ended": next(_events)}
        return entry

    def _taken(self) -> set[str]:
        return {each["signal"] for each in self.entries.values() if "signal" in each}

    def _remaining(self, names: list[str], now: int) -> list[Any]:
        return [{**each, "remainingMs": max(each["deadline"] - now, 0)}
                for name in names if (each := self.pending.get(name))]


def _cancels(join: Any) -> bool:
    return bool(join.get("cancelOnTimeout") or join.get("stop"))


def _deadline_of(wait: Any) -> _Time:
    return wait["deadline"], wait["event"]
