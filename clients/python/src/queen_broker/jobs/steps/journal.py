"""Holds what the broker has stored of a job's steps, and makes the requests that add to it.

The broker lists two kinds of records. An *entry* is the outcome of a finished operation, with its
`name`, `kind`, `value` and `seq`, which numbers the entries in the order of their saves. A
*pending* record is an unfinished wait, or a step between two of its retries. The formats are in
docs/reference/http/steps.md.

In the library, an entry's `seq` has three states:

- A number: the entry is saved, at that place in the order.
- None: it is saved or being saved, but its number is unknown. Some stored entries have none, and
  `save_failures` does not keep it.
- No such key: it is not saved, like a failure that has just happened. `Operation.is_saved` tests
  for the key.

`Steps` creates one `Journal` for each attempt. Its requests go through the attempt's `Link`, which
the worker or the test mode provides.
"""
import asyncio
import json
import math
import threading
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, NoReturn

from ...base.arguments import to_json
from ...base.background import Mailbox
from ...base.greenlets import running_loop
from ...errors import QueenError, StepError, Unwind
from ...protocol.identity import Resets
from ...protocol.message import REPLAY_LISTING
from ..interruption import Interruption
from .job_protocol import StepJob
from .race_names import labels_in
from .states import Attempt, Halt, Operation
from .takes import Takes

MAX_NAMES = 1000  # the broker's limit on the steps and waits of a job
FAILURES = ("failure", "abandoned")
"""The kinds of entry for a step that has raised, and for one that the handler has cancelled."""
OUTPUT_KINDS = ("line", "value")
"""The kinds of `Link` request that carry a job's output. Nothing waits for their responses."""
NO_RESPONSE: Future[Any] = Future()
"""The finished future that a `Link` returns for a request of `OUTPUT_KINDS`."""
NO_RESPONSE.set_result({})


class Journal:
    """One attempt's view of the job's stored steps."""

    def __init__(self, job: StepJob, attempt: Attempt) -> None:
        self.unreached: dict[str, Any] = {}
        """The entries that the handler has not reached, by name."""
        self.pending: dict[str, Any] = {}
        """The pending records, by name."""
        self.unreached_in_races: dict[str, list[str]] = {}
        """For each `invoke` in a race that owns its child and has not been reached, the labels of
        its races. `OwnedChildren` finds the children of removed code here.
        """
        self.ahead: set[str] = set()
        """The names that a workflow has yet to replay. While any is left, the handler repeats
        earlier work, so its progress and its log lines between steps are not sent.
        """
        self.takes = Takes()
        """Tracks the signals and messages that waits have taken, but the handler has not seen."""
        self.has_mail = False
        """Whether the job has reached a receive, or has had unread messages. If so, the worker
        checks for unread messages after the job has completed.
        """
        self.names: set[str] = set()
        """The names of all stored or reached operations, which count towards `MAX_NAMES`."""
        self.older_lists: set[str] = set()
        """The names of the fan-outs that have children in the broker, but no record.

        An earlier attempt began them with requests that have no list id.
        Each such request starts its children at once, whereas with an id none starts before the
        list is complete. Some have thus started, so `children.create` must go on without an id.
        """
        self.only_children: dict[str, Any] = {}
        """The child of each fan-out that had finished with exactly one, by the name of its step."""
        self.unsaved: list[Any] = []
        """The entries of the failed and cancelled steps that the handler has seen. They are saved
        only if it goes on to another operation, so that otherwise a retry runs those steps again.
        """
        self.requests: set[Future[Any]] = set()
        """The requests that are in flight."""
        self.on_response: Callable[[], None] = lambda: None
        """Called after each response, in any thread. `Replay` sets it."""
        self._job = job
        self._attempt = attempt
        self._handler = attempt.handler
        # These three are the events that were stored when the attempt began.
        self._signals: set[str] = set()
        self._unread = Counter[str]()
        """The number of messages of each topic, without those that a poll has taken since."""
        self._over: set[str] = set()
        """The waits whose deadline had passed, or whose children had all ended."""
        self._cut_off: set[str] = set()
        """The names of the steps that `record_cut_off` has reported."""
        self._cutting_off = threading.RLock()
        self._mailboxes: dict[object, Mailbox] = {}
        """For each event loop, the object that passes responses to it from the worker's thread."""
        self._seen = self._highest = 0
        """The highest `seq` whose outcome the handler has received. `_highest` is the highest
        known.
        """

    @property
    def may_suspend(self) -> bool:
        """Whether the job can suspend for the back-off of a step, instead of keeping its worker.

        A job of an ordered queue can never suspend.
        """
        return not self._job._settings.ordered

    async def load(self) -> None:
        """Reads the job's records from the broker. The worker calls this before the handler."""
        listing = await self.request("read", REPLAY_LISTING)
        self._job._resets = Resets.of(listing)
        if listing.get("holderCancelled"):  # the listing may be that of a newer job with this id
            self._interrupt("cancelled")
        self.has_mail = bool(listing["unread"])
        if "outputBytes" in listing:
            self._job._with_output().resume(listing)
        self.unreached = {each["name"]: each for each in listing["steps"]}
        self.pending = {each["name"]: each for each in listing["pending"]}
        self.takes.load(listing["steps"], self.pending.values())
        self._signals = {*(each["name"] for each in listing["signals"]),
                         *(each.get("signal") for each in listing["steps"])}
        self._unread.update(listing["unread"])
        self._over = {each["name"] for each in listing["children"]
                      if each["finished"] == each["created"]}
        self._over |= {name for name, each in self.pending.items() if each.get("remainingMs") == 0}
        self.names = {*self.unreached, *self.pending}
        self.older_lists = {each["name"] for each in listing["children"]} - self.names
        self.only_children = {each["name"]: each["child"] for each in listing["children"]
                              if "child" in each}
        self._highest = max((each.get("seq") or 0 for each in listing["steps"]), default=0)
        records = self.unreached | self.pending
        self.unreached_in_races = {name: races for name, each in records.items()
                                   if (races := labels_in(each.get("parent")))}
        if self._handler.rules.resumes:
            # A record inside a step is left out, because a replay skips a saved step's function.
            # An `invoke` in a race stays, because its `parent` names that race and not a step.
            self.ahead = {name for name, each in records.items()
                          if not each.get("parent") or name in self.unreached_in_races}

    def reach(self, operation: Operation) -> Any:
        """Notes that the handler has called an operation, and returns its entry or None."""
        self.names.add(name := operation.name)
        self.unreached_in_races.pop(name, None)
        # Logs and progress are dropped until `ahead` is empty, so a name must leave it before any
        # code that may be running for the first time. That can be the code after a wait: the last
        # attempt may have suspended at a sleep that has ended since. A wait, like a step with a
        # retry pending, therefore leaves now. A saved step leaves when the handler has its outcome.
        if operation.sort != "step" or name in self.pending:
            self.ahead.discard(name)
        return self.unreached.pop(name, None)

    def times_forgotten(self, name: str) -> int:
        """Returns how often a retry with `forget` has deleted the step."""
        return self._job._resets.forgotten.get(name, 0)

    def may_finish(self, wait: Any) -> bool:
        """Whether a wait may have finished already, so that a poll could spare a suspension."""
        # In order: an earlier attempt began the wait; its timeout is 0; its time may be past; a
        # message may be stored; the child to stop may have ended; one of its signals has arrived.
        return (wait["name"] in self.pending or wait.get("timeoutMs") == 0 or "until" in wait
                or "topics" in wait or "stop" in wait or self.has_event(wait))

    def has_event(self, wait: Any) -> bool:
        """Whether the listing has shown an event that can finish a wait."""
        return (wait["name"] in self._over
                or not self._signals.isdisjoint(wait.get("signals", ()))
                or any(self._unread[topic] > 0 for topic in wait.get("topics", ())))

    def stored(self, name: str) -> Any:
        """Returns the record of an operation that the handler has yet to reach, or None."""
        return self.unreached.get(name) or self.pending.get(name)

    def position(self, entry: Any) -> tuple[float, float]:
        """Returns the key that sorts entries in the order in which the handler must see them.

        A failure is saved later than it is seen, so its `seq` is too high. Its value has `after`
        instead, the highest `seq` that the handler had seen before it.
        """
        if entry["kind"] not in FAILURES:
            return entry.get("seq") or 0, 0
        # A new failure has no `after` until the handler sees it, so it follows all known entries.
        # Failures with the same `after` are sorted by `seq`, and one without a number comes last.
        return entry["value"].get("after", self._highest), entry.get("seq") or math.inf

    def note_seen(self, entry: Any) -> None:
        """Notes that the handler has received an outcome, and adds a new failure to `unsaved`."""
        self.takes.deliver(entry.get("name"))
        if entry["kind"] not in FAILURES:
            self._seen = max(self._seen, entry.get("seq") or 0)
        elif "seq" not in entry:
            entry["value"]["after"] = self._seen  # see `position`
            self.unsaved.append(entry)

    def drop_failures_in(self, step: Operation, only: set[str] | None = None) -> None:
        """Discards the unsaved failures from inside a step's function, or `only` those named.

        The step's own outcome replaces them.
        """
        self.unsaved = [each for each in self.unsaved if each.get("parent") != step.name
                        or (only is not None and each["name"] not in only)]

    def record_cut_off(self, step: Operation) -> None:
        """Records that a step was interrupted, so failure hooks see it as uncertain until it is
        saved.

        Any thread may call this. The request is under way when it returns, so it precedes the ack.
        """
        if step.sort != "step":
            return
        with self._cutting_off:
            if step.name not in self._cut_off:
                self._cut_off.add(step.name)
                write = to_json({"op": "save", "kind": "interrupted", "name": step.name})
                self.send("write", write).add_done_callback(self._answered)

    def send_save(
        self, value: str, name: str, kind: str, parent: str | None = None, **members: object
    ) -> Future[Any]:
        """Starts to save a record whose `value` is JSON. Follow it with `saved` or `response`."""
        # The JSON is built from strings, because the encoder would cost a tenth of a step.
        fields = f',"kind":"{kind}"' + (f',"parent":{to_json(parent)}' if parent else "")
        for key, member in members.items():  # each is a number or JSON
            fields += f',"{key}":{member}'
        # A workflow's save renews the job's retries. The record of a step's failed try must not, or
        # the retries would never end.
        if self._handler.rules.resumes and kind != "attempt":
            fields += ',"renew":true'
        return self.send("write", f'{{"op":"save","value":{value},"name":{to_json(name)}{fields}}}')

    async def saved(
        self, request: Future[Any], kind: str, value: str, types: object = None
    ) -> Any:
        """Waits for a save, and returns the entry with the value that every attempt will get.

        If the step was saved before, the first write wins, and the response has that value.
        """
        response = await self.response(request)
        self._highest = max(self._highest, response.get("seq") or 0)
        if self._handler.rules.resumes:  # the save has renewed the job's retries
            self._job._count(self._handler, failures=0, deliveries=1)
        # The response has a `value` only if an earlier write has won. Otherwise, ours is stored.
        return response if "value" in response else {
            "kind": kind, "seq": response.get("seq"), "value": json.loads(value), "types": types}

    async def save_failures(self, following: dict[str, str]) -> None:
        """Saves the entries in `unsaved`, because the handler has gone on to another operation.

        following: That operation's `name` and, if it is inside a step, that step as `parent`.

        A failure with the same `parent` stores that name as `next` in its value. If the handler
        catches the failure of "card" and calls "wallet", the `next` of "card" is "wallet". A replay
        that gets the failure must reach "wallet" too, which `Branches.deviation` checks.
        """
        entries, self.unsaved = self.unsaved, []
        requests = []
        for entry in entries:
            value, entry["seq"] = entry["value"], None  # the key marks the entry as saved
            # If a deploy has removed an `invoke` from a race, `OwnedChildren` stops its child with
            # an operation that has the name of that `invoke`. The handler's code no longer has the
            # name, so no replay would reach it, and it must not become `next`.
            if entry.get("parent") == following.get("parent") and (
                    following["name"] not in self.unreached_in_races):
                value["next"] = following["name"]
            fields = {key: each for key, each in entry.items() if key not in ("value", "seq")}
            requests.append(self.send_save(to_json(value), **fields))
        try:
            for request in requests:
                await self.saved(request, kind="failure", value="null")  # the result is not used
        finally:  # after an error, the remaining requests must still leave `self.requests`
            for request in requests:
                request.add_done_callback(self._answered)

    async def report_failure(self, name: str, forget: bool) -> None:
        """Names the step at which the job has failed. `forget` also deletes its saved failure."""
        await self.request("write", to_json({"op": "fail", "name": name, "forget": forget}))

    async def release(self, wait: str) -> None:
        """Deletes a finished wait, so that another can take its signal or message."""
        await self.request("write", to_json({"op": "release", "name": wait}))

    async def poll(self, waits: list[Any]) -> tuple[dict[str, Any], dict[str, float]]:
        """Asks the broker to finish those waits that it can, without suspending the job.

        Returns the entries of the finished waits and the remaining milliseconds of the others, both
        by name. A wait that the broker rejects gets an entry of the kind "rejected".
        """
        request = self.send("write", to_json({"op": "await", "waits": waits, "suspend": False}))
        try:
            response = await self.response(request)
        except StepError as error:
            if name := request.result().get("name"):  # only this wait fails
                return {name: {"kind": "rejected", "value": str(error)}}, {}
            raise StepError(f"the job cannot wait for {waits[0]['name']}: {error}") from None
        if response["status"] == "cancelled":
            return {}, {}
        self.takes.add(response["steps"])
        self._unread.subtract(each["topic"] for each in response["steps"] if each.get("topic"))
        self._highest = max([self._highest, *(each["seq"] or 0 for each in response["steps"])])
        return ({each["name"]: each for each in response["steps"]},
                {each["name"]: each["remainingMs"] for each in response["pending"]})

    async def request(self, kind: str, text: str) -> Any:
        return await self.response(self.send(kind, text))

    def send(self, kind: str, text: str) -> Future[Any]:
        """Starts a request. Pass the result to `response`, which removes it from `requests`."""
        self.requests.add(request := self._attempt.link(self._job, kind, text))
        return request

    async def response(self, request: Future[Any]) -> Any:
        """Waits for a response, and acts on its status. Outside an event loop, it blocks.

        Raises Unwind if the job must stop at once, as after the loss of its lease. Raises StepError
        if the broker has rejected the request, and QueenError if the request has failed.
        """
        try:
            if not request.done() and (loop := running_loop()):  # cheaper than asyncio.wrap_future
                if loop not in self._mailboxes:
                    self._mailboxes[loop] = Mailbox(loop)
                post, waiter = self._mailboxes[loop].post, loop.create_future()
                request.add_done_callback(lambda _: post(_wake, waiter))
                await waiter
            response = request.result()
        except BaseException:  # the caller is cancelled, but the request goes on
            request.add_done_callback(self._answered)
            raise
        self._answered(request)
        if lacks_key(response):
            self.wait_for_key()
        status = response.get("status")
        # A cancelled workflow is only asked to stop, so that its running steps can finish and be
        # saved. It goes on to the tests below.
        if status == "cancelled" and self._handler.rules.finishes_steps:
            self._job._stop("cancelled")
        # A cancelled task, and any job without its lease, ends here, because `_interrupt` raises.
        elif status in ("lost", "unavailable", "cancelled"):
            self._interrupt("cancelled" if status == "cancelled" else "lease_lost")
        # Here "cancelled" has an error if the broker has also rejected the workflow's save.
        if status in ("rejected", "failed", "cancelled") and response.get("error"):
            raise (QueenError if status == "failed" else StepError)(response["error"])
        # A cancelled workflow that is declared as `interruptible` does not finish its steps.
        if status == "cancelled" and self._handler.interruptible:
            self._interrupt("cancelled")
        return response

    def wait_for_key(self) -> NoReturn:
        """Ends the attempt and raises Unwind, because the broker lacks the key to decrypt the job's
        values. The job then waits in the broker, and not here.
        """
        self._attempt.halt(Halt("undecryptable"))
        raise Unwind(f"{self._job} waits for a decryption key")

    def _interrupt(self, interruption: Interruption) -> NoReturn:
        self._job._interrupt(interruption)
        raise Unwind(f"{self._job} must stop: {self._job._interruption}")

    def _answered(self, request: Future[Any]) -> None:
        self.requests.discard(request)
        self.on_response()


def lacks_key(response: Any) -> bool:
    """Whether the response would hold a value that the broker cannot decrypt."""
    return bool(response.get("code") == "undecryptable")


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


def new_response() -> Future[Any]:
    """Returns a future for a response, which cannot be cancelled.

    A request cannot be taken back, so its response must arrive even if the handler is cancelled.
    """
    future: Future[Any] = Future()
    future.set_running_or_notify_cancel()
    return future
