"""Creates the child jobs of `Job.children` and `Job.invoke`, and presents their outcomes.

`Steps` calls `create` to store the children in the broker, and then waits for them. That wait is
called the *join*. `Children` and `ChildOutcome` are the public results.
"""
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from ...base.arguments import to_json
from ...base.background import blocking
from ...base.durations import Duration
from ...base.greenlets import running_loop
from ...errors import ChildFailedError, CodeError, StepError, describe
from ...protocol.message import Call, Message
from ...protocol.results import read_result
from .failures import rebuild
from .journal import Journal
from .waits import to_timeout

COUNTS = ("total", "completed", "dead", "cancelled", "removed")
"""The keys in the value of a finished join."""
_MAX_CHILDREN = 1000  # the broker's limit for one request
_MAX_BYTES = 2**20  # the size at which a request takes no further child; a guess


class JoinOptions(NamedTuple):
    """The options of the wait for a step's children. The broker stores them with the children."""

    timeout: Duration | None
    cancels: bool
    """Whether the timeout cancels the unfinished children."""
    owns: bool = False
    """Whether the job owns the one child, which then never runs after the job has gone on."""
    requires_all: bool = False
    """Whether the handler gets an error unless every child has completed."""

    def to_fields(self) -> dict[str, Any]:
        """Returns them for the request that creates the children. Raises ValueError."""
        flags = {"cancelOnTimeout": self.cancels, "owned": self.owns,
                 "requiresAll": self.requires_all}
        length = {} if self.timeout is None else to_timeout(self.timeout)
        return length | {name: True for name, is_set in flags.items() if is_set}


class InvalidList(StepError):
    """The library or the broker has rejected a list of children."""


@dataclass(frozen=True)
class ChildOutcome:
    """How a child had finished when its parent continued."""

    index: int
    queue: str | None
    """None if the queue has been deleted."""
    job_id: str
    state: Literal["completed", "dead", "cancelled", "removed"]
    result: Any = field(repr=False)
    """As JSON. Reading it raises LostResultError if the child's value could not be stored."""
    error: str | None

    if not TYPE_CHECKING:  # a type checker must still report an unknown name
        def __getattribute__(self, name: str) -> Any:
            value = object.__getattribute__(self, name)
            return read_result(self.job_id, value) if name == "result" else value


@dataclass(frozen=True)
class Children:
    """The number of children that have finished in each way."""

    total: int
    completed: int
    dead: int
    cancelled: int
    removed: int
    _read: Callable[[int, str], Awaitable[Any]] = field(repr=False, compare=False)
    """Requests the page of outcomes that follows an index, of one state unless that is empty."""

    @property
    def failed(self) -> int:
        """The number of children that have not completed."""
        return self.total - self.completed

    def outcomes(self) -> Iterator[ChildOutcome]:
        """Yields the outcomes in the order of the calls, and reads them page by page."""
        after: int | None = -1
        while after is not None:
            page, after = blocking(self._page(after))
            yield from page

    async def outcomes_async(self) -> AsyncIterator[ChildOutcome]:
        after: int | None = -1
        while after is not None:
            page, after = await self._page(after)
            for each in page:
                yield each

    async def _page(self, after: int, state: str = "") -> tuple[list[ChildOutcome], int | None]:
        """Returns the outcomes after an index, and the index for the next page or None."""
        page = await self._read(after, state)
        return [ChildOutcome(each["index"], each["queue"], each["jobId"], each["outcome"],
                             each.get("result"), each.get("error"))
                for each in page["children"]], page["next"]


def to_error(name: str, child: ChildOutcome) -> BaseException | None:
    """Returns the error that `invoke` raises for a child, or None if the child has completed.

    A child that died of an exception has stored it as its result, and the parent gets a copy.
    """
    if child.state == "completed":
        return None
    # The stored form of an exception lists its `classes`; see `failures.to_failure`.
    if isinstance(child.result, dict) and "classes" in child.result:
        return rebuild(child.result)
    text = f"the child {child.job_id} of step {name} is {child.state}"
    return ChildFailedError(f"{text}: {child.error}" if child.error else text, child.state)


async def to_count_error(name: str, done: Children) -> ChildFailedError:
    """Returns the error that `children` raises if some have not completed."""
    state = "dead" if done.dead else "cancelled" if done.cancelled else "removed"
    page, _ = await done._page(after=-1, state=state)
    first = ""
    if child := next((each for each in page if each.state == state), None):
        first = f"; {child.job_id} is {state}" + (f": {child.error}" if child.error else "")
    return ChildFailedError(
        f"{done.failed} of the {done.total} children of step {name} have not completed; retry the "
        f"job with `children`, or pass allow_failures=True to go on without them{first}", state)


async def create(
    journal: Journal, join: dict[str, Any], given: Iterable[Call[Any]], source: str | None,
    priority: int,
) -> int:
    """Stores the children in as many requests as they need, and returns their number.

    If an earlier attempt has stored a complete list for this step, the broker keeps that one.
    Raises InvalidList, or CodeError if a task rejects the arguments of its call.

    join: The step's name and the options of its wait, which every request repeats.
    source: The parent's queue, if that is encrypted, and otherwise None.
    priority: The least priority that a child gets.
    """
    name, calls = join["name"], list(given)
    if not all(isinstance(each, Call) for each in calls):
        raise InvalidList("a child must be the result of a task's method call")
    # The requests have two forms. With a list id, no child starts until the last request has
    # arrived. Without one, each request starts its children at once, and the response says how far
    # an earlier attempt got. Only a list that is stored in the second form gets it, and must keep
    # it, as some children have started.
    list_id = None if name in journal.older_lists else str(uuid.uuid4())

    async def send(first: int, items: list[str]) -> int:
        """Sends the children from index `first`, in halves if the request is too large. Returns the
        index at which to continue.
        """
        fields = {"list": list_id, "last": first + len(items) == len(calls)} if list_id else {}
        # The items are JSON already, so they are appended in place of the closing brace.
        head = to_json(join | {"first": first} | fields)[:-1]
        request = journal.send("create", f'{head},"items":[{",".join(items)}]}}')
        try:
            response = await journal.response(request)
        except StepError as error:
            if request.result().get("code") == "job_id_in_use":  # that depends on other jobs
                raise
            if not request.result().get("tooLarge") or not (half := len(items) // 2):
                raise InvalidList(f"cannot create the children of {name}: {error}") from None
            return max(await send(first, items[:half]), await send(first + half, items[half:]))
        # No more is sent if an earlier attempt's list is complete, or if the parent is cancelled.
        is_over = response.get("status") in ("exists", "cancelled")
        return len(calls) if is_over else int(response["created"])

    async def encode(call: Call[Any]) -> Message:
        try:
            return await call.encode(bool(running_loop()), source, call.is_invoked, priority)
        except Exception:
            try:  # the error may be that of middleware or of the broker instead
                call.check()
            except Exception as error:
                raise CodeError(f"a child of step {name} is invalid: {describe(error)}") from None
            raise

    # An empty list needs one request too, so that the broker stores its join.
    created = await send(0, []) if list_id and not calls else 0
    while created < len(calls):
        items, size = [], 0
        for call in calls[created:created + _MAX_CHILDREN]:
            message = await encode(call)
            if message.former_queue:
                raise StepError(f"the job id {message.job_id} is in use in {message.former_queue}")
            items.append(message.json)
            if (size := size + message.size) > _MAX_BYTES:
                break
        created = await send(created, items)
    return len(calls)
