"""Sends a tracked job's output to the broker: its log lines, and the values of `Job.write`.

The log has the handler's lines, which `stored_log` passes in, and the worker's own lines, which
mark the start and end of each attempt and step. The worker's lines are held back until the handler
logs or something fails, so that a quiet job that succeeds stores no log.
"""
import threading
from time import monotonic, time
from typing import Any, Protocol

from ..base.arguments import to_json, to_stored
from ..base.round_trip import require_unchanged
from ..errors import StepError, describe
from .steps.states import Attempt
from .steps.steps import Steps

# The broker's limits, in bytes, on one log line and on all values of a job.
_MAX_LINE = 8192
_MAX_BYTES = 16 * 2**20

_CUT = "\n[... {} bytes cut ...]\n"
_counting = threading.Lock()
"""Guards the byte counts of every Output."""


class OutputJob(Protocol):
    """The members of `Job` that its Output uses. `job` imports this file, so it cannot be named."""

    attempt: int

    @property
    def _is_replay(self) -> bool: ...

    @property
    def _steps(self) -> Steps | None: ...


class Output:
    """The output of one attempt. Any thread may use it, and no method waits for the broker."""

    def __init__(self, job: OutputJob, attempt: Attempt) -> None:
        self.stores_log = False
        """Whether log lines are stored, which is between `start_attempt` and `end_attempt`."""
        self._job = job
        self._attempt = attempt
        self._bytes = 0
        """The size of the job's written values, including those of earlier attempts."""
        self._bytes_of: dict[str | None, int] = {}  # the bytes that each step has written
        self._started_at: dict[str | None, float] = {}
        """When each step has started. The key None stands for the attempt."""
        self._held: list[str] | None = []
        """The worker's own lines that are being held back, or None once lines are sent at once."""

    def write(self, value: object) -> None:
        """Implements `Job.write`."""
        step = self._step()
        if step is None and self._attempt.handler.is_workflow:
            raise StepError("a workflow can write only inside a step, because it replays the rest")
        try:
            require_unchanged("that value", value)
            text = to_stored(value)
        except Exception as error:
            raise StepError(f"the value of write cannot be stored: {describe(error)}") from None
        size = len(text.encode())
        with _counting:
            if self._bytes + size > _MAX_BYTES:
                raise StepError("the values of a job can hold at most 16 MiB")
            self._bytes += size
            self._bytes_of[step] = self._bytes_of.get(step, 0) + size
        # The link is the attempt's way to the broker. A "value" is the step and the value, as two
        # lines of JSON.
        self._attempt.link(self._job, "value", f"{to_json(step)}\n{text}")

    def log(self, level: str, text: str) -> None:
        """Stores a line of the handler.

        A workflow that is replaying saved steps has logged the lines between them before, so those
        are dropped.
        """
        steps = self._job._steps
        # `ahead` has the steps that are yet to be replayed. `enclosing` is the caller's step.
        is_repeated = steps and steps.journal.ahead and not steps.replay.enclosing()
        if not is_repeated:
            self._open_log()
            self._add(level, text, self._step())

    def resume(self, listing: Any) -> None:
        """Continues the output of earlier attempts, from the broker's listing of the steps."""
        self._bytes += listing.get("outputBytes", 0)
        if listing.get("hasLog"):
            self._open_log()

    def start_attempt(self) -> None:
        """Begins to store the log. Lines are held back only in a job's first attempt."""
        self.stores_log = True
        # `_is_replay` means that an operator has retried the dead job, and not that a workflow is
        # replaying its steps. `attempt` then begins at 1 again, but this is not the first attempt.
        if self._job.attempt > 1 or self._job._is_replay:
            self._open_log()
        self._start("attempt", step=None)

    def end_attempt(self, ending: str) -> None:
        self._end("attempt", step=None, ending=ending)
        self.stores_log = False

    def start_step(self, name: str) -> None:
        """Notes a call of a step's function. If the step has written values in this attempt, the
        broker is asked to discard them, because the function will write them again.
        """
        if name in self._bytes_of:
            with _counting:
                self._bytes -= self._bytes_of.pop(name)
            self._attempt.link(self._job, "value", f"{to_json(name)}\n")  # no value means "discard"
        if self.stores_log:
            self._start("step", name)

    def end_step(self, name: str, ending: str) -> None:
        if self.stores_log:
            self._end("step", name, ending)

    def _start(self, subject: str, step: str | None) -> None:
        self._started_at[step] = monotonic()
        self._add("info", f"{subject} started", step, f',"event":"{subject}Started"')

    def _end(self, subject: str, step: str | None, ending: str) -> None:
        """Adds the line for the end of an attempt or step. `ending` is a verb such as "failed"."""
        if ending == "failed":
            self._open_log()
        ms = round((monotonic() - self._started_at[step]) * 1000)
        self._add("error" if ending == "failed" else "info", f"{subject} {ending} after {ms} ms",
                  step, f',"event":"{subject}Ended","durationMs":{ms}')

    def _add(self, level: str, text: str, step: str | None, members: str = "") -> None:
        """Sends or holds one line. `members` has further JSON members, each after a comma."""
        text = _fitted(text)
        if step is not None:
            members += f',"step":{to_json(step)}'
        line = f'{{"at":{int(time() * 1000)},"level":"{level}","text":{to_json(text)}{members}}}'
        if (held := self._held) is None:
            self._attempt.link(self._job, "line", line)
        else:
            held.append(line)

    def _open_log(self) -> None:
        """Sends the lines that were held back, and holds no more."""
        held, self._held = self._held, None
        for line in held or ():
            self._attempt.link(self._job, "line", line)

    def _step(self) -> str | None:
        """Returns the name of the innermost step in whose function the caller runs, if any."""
        steps = self._job._steps
        step = steps.replay.enclosing() if steps else None
        # The enclosing operation can also be a fan-out, while its function lists the children.
        # Output belongs only to steps, so this goes on to the step around that fan-out.
        while step and step.sort != "step":
            step = step.parent
        return step.name if step else None


def _fitted(text: str) -> str:
    """Returns a line that the broker accepts: without lone surrogates, and within its limit.

    A long line loses its middle and not its end, because the end of a traceback names the error.
    """
    data = text.encode(errors="replace")
    if len(data) <= _MAX_LINE:
        return data.decode()
    half = (_MAX_LINE - len(_CUT.format(len(data)))) // 2
    head, tail = data[:half].decode(errors="ignore"), data[-half:].decode(errors="ignore")
    return head + _CUT.format(len(data) - len((head + tail).encode())) + tail
