"""Each function begins jobs with a release's library, and stops its worker before they end."""
import itertools
from collections.abc import Mapping
from typing import Any

from harness.flows import Application
from harness.programs import (
    HOUR, attempt, children, invoke, nap, nest, race, receive, sleep, step, wait,
)
from harness.proxy import Proxy
from harness.scenario import Driver
from support.waiting import eventually

Program = list[dict[str, Any]]

WAITS = {
    "signal": [step("a"), wait("go"), step("b")],
    "sleep": [step("a"), sleep("go", HOUR), step("b")],
    "empty fan-out": [step("a"), children("none", 0), wait("go"), step("b")],
    "finished fan-out": [step("a"), children("rows", 2), wait("go"), step("b")],
    "timeout": [step("a"), attempt([wait("never", 1)]), wait("go"), step("b")],
}
WAITING_JOBS = {f"{task} {name}": (task, program)
                for task in ("workflow", "task") for name, program in WAITS.items()}


def begin_waits(app: Application, release: str) -> None:
    """Workflows and tracked tasks wait for the signal `go`, and `parent` waits for `child`."""
    parent = children("rows", 1, task="task", program=[wait("go")],
                      childOptions={0: {"jobId": "child"}})
    worker = _start(app, release, {**WAITING_JOBS, "parent": ("workflow", [parent])})
    _await_suspension(app, "parent", "rows")
    for job in [*WAITING_JOBS, "child"]:
        _await_suspension(app, job, "go")
    worker.stop()


def begin_fan_out(app: Application, release: str) -> None:
    """The children of `fan-out` exist, but the request for its wait has not arrived."""
    # The worker stops without releasing its jobs, so their leases must run out.
    app.broker.configure(app.queue, ordering="none", leaseTime=2)
    proxy = app.proxy()
    proxy.inject("steps", itertools.chain([None], itertools.repeat((503, {}, {}))))
    program = [children("rows", 2), step("b")]
    worker = _start(app, release, {"fan-out": ("workflow", program)}, proxy, concurrency=1)
    eventually(lambda: len(proxy.bodies("steps")) > 1)
    worker.stop()


def begin_failures(app: Application, release: str) -> None:
    """`failures` has a saved failure, a step in a step and a race, and waits for `go`."""
    program = [attempt([step("card", "declined")], [nest("pay", step("wallet"))]),
               race([wait("never")], [children("rows", 1)]), wait("go"), step("ship")]
    worker = _start(app, release, {"failures": ("workflow", program)})
    app.events.wait("reached", job="failures", name="go")
    _await_suspension(app, "failures")
    worker.stop()


def begin_saga(app: Application, release: str) -> None:
    """`saga` has paid through a child, has a receive that lost a race, and sleeps in `nap`."""
    app.add_saga()
    pay = invoke("pay", task="child", program=[step("wallet")], shares=True)
    program = [attempt([step("card", "declined")], [pay]),
               race([receive("early", "vote")], [step("quick")]), nap(), receive("late", "vote", 0)]
    worker = _start(app, release, {"saga": ("workflow", program)})
    app.events.wait("reached", job="saga", name="nap")
    _await_suspension(app, "saga")
    worker.stop()


def _start(app: Application, release: str, jobs: Mapping[str, tuple[str, Program]],
           via: Proxy | None = None, **work: int) -> Driver:
    """Starts a worker, which enqueues the jobs. `jobs` has the task and the program of each id."""
    tasks = dict(app.tasks)
    if release == "0.1.0":  # it has only tracked tasks
        tasks["workflow"] = tasks["task"]
    worker = app.work(via, released=release, declare=tasks, graceMs=0, **work)
    sent = worker.send([{"task": task, "jobId": job, "args": {"program": program, "key": job}}
                        for job, (task, program) in jobs.items()])
    assert not any("error" in each for each in sent), sent
    return worker


def _await_suspension(app: Application, job: str, name: str | None = None) -> None:
    eventually(lambda: (found := app.broker.job(app.queue, job)["waitsFor"])
               and name in (None, found))
