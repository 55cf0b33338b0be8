"""What can happen to a queue. A cause describes its producer and worker, and never a level. Times are in minutes."""
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

Json = dict[str, Any]
Action = tuple[str, float]  # its name, and its delay or duration

SHAPES: dict[str, Json] = {
    "tasks": {}, "keyed": {"keyed": True}, "ordered": {"ordering": "partition", "ackMode": "individual"},
    "stream": {"ordering": "partition"}}
UNORDERED, TASKS, WITH_KEYS = ("tasks", "keyed"), ("tasks", "keyed", "ordered"), ("keyed", "ordered")
DONE = ("complete", 0)
TWO = ("t", "other")
FIRST = 6  # the number of the first job that a cause affects


@dataclass
class Job:
    number: int
    task: str
    key: str
    due: int
    priority: int = 0
    state: str = "waiting"  # or running, failed, postponed, suspended, completed, dead, expired, removed
    attempts: int = 0
    visible: float = 0
    started: int = 0
    progressed: int = 0
    ended: int | None = None
    duration: float | None = None


@dataclass(frozen=True)
class Cause:
    handler: Callable[[Job, int], Action] = lambda job, now: DONE
    # For a minute: served, idle, absent, stopped, paused, or the worker's own reason to wait (batch, endpoint, slots).
    queue: Callable[[int], str] = lambda now: "served"
    shapes: tuple[str, ...] = tuple(SHAPES)
    options: Json = field(default_factory=dict)
    retention: int = 0
    # The producer. `arrived` returns how many minutes' worth of jobs it has pushed. `key` and `priority` take a job's
    # number.
    arrived: Callable[[int], int] = lambda now: now
    key: Callable[[int], int] = lambda number: number
    priority: Callable[[int], int] = lambda number: 0
    tasks: tuple[str, ...] = ("t",)
    delay: int = 0
    tracked: bool = False
    scheduled: bool = False  # a schedule with a run every minute replaces the producer
    # The worker.
    slots: int = 1000
    capacity: float = 1000  # its starts, as a multiple of the usual arrivals
    usual: float | None = 0  # the duration of the earlier jobs, if it is known
    batch_wait: int = 0
    hook: str | None = None  # the status with which each failure hook ends


def always(action: str, minutes: float = 0) -> Callable[[Job, int], Action]:
    return lambda job, now: (action, minutes)


def one_job(action: str, minutes: float = 0) -> Callable[[Job, int], Action]:
    return lambda job, now: (action, minutes) if job.number == FIRST else DONE


def backlog(now: int) -> int:
    return now + 16


def stops(now: int) -> str:
    return "served" if now < 3 else "stopped"


CAUSES = {
    "nothing is wrong": Cause(),
    "every attempt fails": Cause(lambda job, now: ("fail", 0.5 * 2 ** job.attempts)),
    "the same with a long back-off": Cause(always("fail", 60)),
    "the same between visits of the worker": Cause(always("fail", 1),
                                                   lambda now: "served" if now % 4 == 2 else "absent"),
    "an outage ends": Cause(lambda job, now: ("fail", 1) if now < 13 else DONE),
    "one task of two fails": Cause(lambda job, now: ("fail", 2) if job.task == "t" else DONE, tasks=TWO),
    "one job in seven fails once": Cause(lambda job, now: DONE if job.number % 7 or job.attempts else ("fail", 0.5)),
    "one job in twenty needs no gateway": Cause(lambda job, now: ("fail", 1) if job.number % 20 else DONE,
                                                shapes=UNORDERED),
    "one job always fails": Cause(one_job("fail", 1)),
    "the second step fails": Cause(always("fail a step", 60), shapes=UNORDERED, tracked=True),
    "one task crashes its workers": Cause(lambda job, now: ("crash", 0.5) if job.task == "t" else DONE, tasks=TWO,
                                          shapes=TASKS),
    "no worker knows one task": Cause(lambda job, now: ("unknown", 2) if job.task == "t" else DONE, tasks=TWO,
                                      shapes=TASKS),
    "jobs hang in all slots": Cause(always("hang"), slots=2),
    "jobs hang with slots to spare": Cause(always("hang"), shapes=UNORDERED),
    "jobs hang at the limit": Cause(always("hang"), options={"maxRunning": 2}, shapes=UNORDERED),
    "one job hangs": Cause(one_job("hang")),
    "jobs poll": Cause(always("postpone", 2), shapes=UNORDERED),
    "one long hold": Cause(lambda job, now: ("hold", 15) if now < 4 else DONE, shapes=TASKS),
    "an endless hold": Cause(always("hold", 1), shapes=TASKS),
    "a pause ends": Cause(queue=lambda now: "paused" if now < 14 else "idle" if now < 17 else "served"),
    "an outage is paused": Cause(always("fail", 60), lambda now: "paused" if now > 3 else "served"),
    "the worker is gone": Cause(queue=lambda now: "absent"),
    "the worker takes nothing": Cause(queue=lambda now: "idle"),
    "drained every eight minutes": Cause(queue=lambda now: "absent" if now % 8 else "served"),
    "most jobs expire": Cause(lambda job, now: ("expire", 0) if job.number % 3 else DONE, shapes=TASKS),
    "jobs expire under a ttl": Cause(always("expire"), options={"ttl": 86400}, shapes=UNORDERED),
    "jobs die under a ttl": Cause(always("die"), options={"ttl": 86400}, shapes=UNORDERED),
    "jobs die as expected": Cause(always("die"), options={"lossExpected": True}, shapes=UNORDERED),
    "a few jobs die": Cause(lambda job, now: DONE if job.number % 4 else ("die", 0)),
    "one replica of three kills its jobs": Cause(lambda job, now: DONE if job.number % 3 else ("die", 0), shapes=TASKS),
    "a step keeps failing in its slot": Cause(one_job("retry a step"), shapes=TASKS, tracked=True),
    "jobs time out": Cause(always("time out", 4), slots=2, shapes=TASKS),
    "one job polls": Cause(one_job("postpone", 0.5), arrived=lambda now: min(now, 2), shapes=UNORDERED),

    "jobs always take 20 minutes": Cause(always("run", 20), usual=20, slots=4),
    "long jobs have slots to spare": Cause(always("run", 20), usual=20, shapes=UNORDERED),
    "long jobs have no history": Cause(always("run", 20), usual=None, options={"maxRunning": 4}, shapes=TASKS),
    "jobs report progress": Cause(always("report"), slots=2, shapes=TASKS, tracked=True),
    "approvals wait for days": Cause(always("suspend"), shapes=UNORDERED, tracked=True),

    "a task becomes slower": Cause(always("run", 3), slots=1),
    "more arrive than finish": Cause(capacity=0.5),
    "bursts exceed the capacity": Cause(arrived=lambda now: (now + 4) // 5 * 10, capacity=1),
    "a nightly batch drains": Cause(arrived=lambda now: now + 10 * min(now, 3), capacity=3),
    "a campaign is ahead of other jobs": Cause(arrived=lambda now: now + 30, capacity=2, tasks=TWO, shapes=TASKS),
    "a flood gets its share": Cause(arrived=backlog, key=lambda n: n % 8 == 1, capacity=2, shapes=WITH_KEYS),
    "priorities starve a job": Cause(arrived=lambda now: now + 6, priority=lambda n: 3 * (n > FIRST), capacity=1,
                                     shapes=UNORDERED),
    "priorities starve a key": Cause(arrived=lambda now: now + 6, priority=lambda n: 3 * (n > FIRST), capacity=1,
                                     key=lambda n: n > FIRST, shapes=("keyed",)),

    "a backlog at 10 an hour": Cause(arrived=backlog, options={"rate": "10/h"}, shapes=TASKS),
    "a backlog at a sliding rate": Cause(arrived=backlog, options={"rate": "10/h", "rateWindow": "sliding"},
                                         shapes=TASKS),
    "a backlog at a key's rate": Cause(arrived=backlog, options={"partitionRate": "10/h"}, shapes=TASKS),
    "120/h typed for 120/m": Cause(options={"rate": "120/h", "rateBurst": 2}, shapes=TASKS),
    "one customer is throttled": Cause(lambda job, now: ("hold the key", 1) if job.key == "a" else DONE,
                                       shapes=WITH_KEYS),
    "every key is throttled": Cause(always("hold the key", 1), shapes=TASKS),

    "the last worker stops": Cause(queue=stops, shapes=TASKS),
    "it stops at a rate": Cause(queue=stops, options={"rate": "20/h"}, shapes=TASKS),
    "it stops at a key's rate": Cause(queue=stops, options={"partitionRate": "20/h"}, shapes=TASKS),
    "scaled to zero until a retry": Cause(one_job("fail", 60), stops, UNORDERED, arrived=lambda now: min(now, 2)),
    "delayed jobs have no worker": Cause(queue=lambda now: "absent", delay=12),
    "a batch waits to fill": Cause(queue=lambda now: "batch" if now % 9 else "served", batch_wait=8),
    "the worker's endpoint is down": Cause(queue=lambda now: "endpoint"),
    "another queue takes all slots": Cause(queue=lambda now: "slots", shapes=UNORDERED),

    "a hook keeps failing": Cause(one_job("die"), hook="failed", shapes=TASKS, tracked=True),
    "a hook dies": Cause(one_job("die"), hook="dlq", shapes=TASKS, tracked=True),
    "a schedule skips behind a hung job": Cause(always("hang"), scheduled=True, shapes=TASKS),
    "a schedule skips behind a long job": Cause(always("run", 8), usual=8, scheduled=True, shapes=UNORDERED),
    "retention removes unread jobs": Cause(queue=lambda now: "idle", retention=3),
    "retention removes them as expected": Cause(queue=lambda now: "idle", retention=3, options={"lossExpected": True}),
}
