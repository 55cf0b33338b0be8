"""Handlers as data, which drivers/programs.py and drivers/programs.mjs run.

A program is a list of operations, and its value is the list of their values.
"""
HOUR = 3_600_000
DAY = 24 * HOUR


def op(kind, **fields):
    return {"op": kind, **{key: value for key, value in fields.items() if value is not None}}


def step(name, *first, retries=None, backoffMs=(0, 0), timeoutMs=None, **fields):
    """A step whose function has an effect. Run n returns `name#n`, unless it has another outcome.

    first: The outcomes of the first runs; `then` is that of the others. They are `value`, the
        errors `declined` and `permanent`, `postpone`, `halt` (hangs until it is interrupted),
        `cancel` (cancels its job), `unstorable`, and `native` (a value whose JSON form differs).
        `pause` waits for the gate `name#n`, and `withdraw` cancels its job and waits until the
        worker knows. `overrun` fails a moment after the step's timeout, and `late` returns then
        without having looked. `quit` returns once it sees that it should stop, and `give up` fails.
        `deaf` is like `pause`, but ignores every interruption.
        `postponeMs` is the delay of `postpone`.
    gate: The function waits until the test opens this gate, or a step or mark of this name has run.
        The gate `failed` opens when the handler has failed.
    delayMs: The function takes this long.
    size: It returns this many characters, and the operation's value is their number.
    """
    options = {} if retries is None else {"retries": retries, "backoffMs": backoffMs}
    options |= {"timeoutMs": timeoutMs} if timeoutMs else {}
    return op("step", name=name, first=first or None, options=options or None, **fields)


def nest(name, *body, **fields):
    """A step whose function runs a program."""
    return step(name, body=body, **fields)


def sleep(name, ms=None, **fields):
    """`until` is a time for `sleep_until`. With `at`, the handler subtracts the current time."""
    return op("sleep", name=name, ms=ms, **fields)


def nap():
    """A sleep that `Flow.wake` ends, which forces a replay. A short one may not suspend its job."""
    return sleep("nap", DAY)


def wait(name, timeoutMs=None, signals=None):
    """With `signals` it waits for any of them, and its value is [signal, value]."""
    options = {} if timeoutMs is None else {"timeoutMs": timeoutMs}
    return op("wait", name=name, options=options, signals=signals)


def receive(name: str, topics: str | list[str], timeoutMs: int | None = None) -> dict[str, object]:
    """Its value is [topic, value]."""
    options = {} if timeoutMs is None else {"timeoutMs": timeoutMs}
    return op("receive", name=name, options=options, topics=topics)


def invoke(name: str, **fields: object) -> dict[str, object]:
    """Runs the child 1 of `children`, whose result is 2."""
    return op("invoke", name=name, **fields)


def children(name, count, **fields):
    """Its value is [total, completed, failed], or with `outcomes` what each child has returned.

    Child n returns 2n, unless it has a `program`. `task` and `childOptions` (by n) make its call.
    shares: A child's program has the events and gates of its parent.
    dead: These children die until the gate `fixed` opens. With `strict`, the handler then fails.
    raises: Leaves out the option that allows failures.
    unsendable: The task rejects the arguments.
    lazy: Passes a function. `shrinks` omits the children that have run, and `equal` makes n zero.
    """
    return op("children", name=name, count=count, **fields)


def attempt(body, handler=(), catches="errors", **fields):
    """try and catch, with `rethrow` and `always` (finally). It catches the class `declined`,
    `errors`, or `everything` including a suspension.

    Its value is ["ok", values] or ["caught", error, values].
    """
    return op("attempt", body=body, handler=handler, catches=catches, **fields)


def collect(*body: object, wraps: str | None = None) -> dict[str, object]:
    """Runs every operation, and then fails if any has. Its error `wraps` theirs as a `group`, as
    `data`, or not at all."""
    return op("collect", body=body, wraps=wraps)


def together(*branches):
    """`gather` or `Promise.all`. It becomes `job.all` when the gate `rewritten` opens."""
    return op("together", branches=branches)


def race(*branches, cancel=None):
    """Its value is [winner, values]. With `cancel`, Python cancels the losers.

    It becomes `job.race` when the gate `rewritten` opens.
    """
    return op("race", branches=branches, cancel=cancel)


def first(name: str, **branches: object) -> dict[str, object]:
    """`job.race`. Its value is [winner, values]."""
    return op("first", name=name, branches=branches)


def every(name: str, **branches: object) -> dict[str, object]:
    """`job.all`. Its value has the values of each branch by its name."""
    return op("every", name=name, branches=branches)


def enqueue(name: str) -> dict[str, object]:
    """Enqueues a job of `row` where it stands."""
    return op("enqueue", name=name)


def choose(on, cases):
    """Runs the case for the first element of the value of `on`. Its value is [value, values]."""
    return op("choose", on=on, cases={str(key): body for key, body in cases.items()})


def loop(times, *body):
    """Round n appends `.n` to the names in the body."""
    return op("loop", times=times, body=body)


def limit(ms, *body):
    """Python's asyncio.wait_for."""
    return op("limit", ms=ms, body=body)


def bug(name, times=1, fatal=None):
    """Fails the first attempts that come here. A `fatal` error is permanent."""
    return op("bug", name=name, times=times, fatal=fatal)


def mark(name):
    """An effect outside a step."""
    return op("mark", name=name)


def hold(gate, deaf=None):
    """Waits for a gate outside a step. If it is `deaf`, it ignores every interruption."""
    return op("hold", name=gate, deaf=deaf)


def progress(count, awaited=None, last=None):
    """Reports the numbers from 1 to `count`. `last` has the options of the last report."""
    return op("progress", count=count, awaited=awaited, last=last)


def version(old, new, gate="deployed"):
    """Code that changes when the gate opens."""
    return op("version", old=old, new=new, gate=gate)
