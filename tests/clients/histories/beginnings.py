"""Each function begins jobs with a release's library, and stops its worker before they end."""
import itertools
import os
import subprocess
import sys
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from harness.flows import Application, Flow
from harness.programs import (
    DAY, HOUR, attempt, children, first, hold, invoke, mark, nap, nest, race, receive, sleep, step,
    version, wait,
)
from harness.proxy import Proxy
from harness.scenario import Driver, released_libraries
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


BESIDE_A_RECEIVE = ("0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0")
"""These releases let a step run beside a receive."""

_OWNED = {"task": "workflow", "shares": True, "options": {"cancelOnTimeout": True}}
_PAID, _UNPAID = (invoke("card", program=[each], **_OWNED)
                  for each in (step("charge"), wait("never")))
_GO = [wait("go"), mark("went")]
RACES = {
    "paid": [first("race", card=[_PAID, step("receipt")], go=[wait("never")]), nap()],
    "paying": [first("race", card=[_PAID, nap(), step("receipt")], go=[wait("never")])],
    "given up": [first("race", card=[step("check"), _UNPAID], go=_GO), nap(), step("wallet")],
    "undecided": [first("race", card=[_UNPAID], go=[nap(), *_GO]), step("wallet")],
    "failed": [attempt([first("race", card=[_UNPAID], go=[*_GO, step("voucher", "declined")])]),
               nap()],
    "applying": [first("race", go=[*_GO, nap(), step("apply")], day=[sleep("day", DAY)])]}

# Programs whose receive a deploy changes.
ADDED = [version([receive("r", "add")], [receive("r", ["add", "remove"])]),
         receive("next", ["add", "remove"])]
RENAMED = [version([receive("old", "t")], [receive("new", "t")]), receive("next", "t")]
REPLACED = [version([receive("r", "old")], [receive("r", "new")])]
RECEIVES = {"added": ADDED, "renamed": RENAMED, "replaced": REPLACED}

_SAVING_NO_FAILURES = """
import os
from queen_broker import App, current_job
app = App()

def send(to):
    if to != "bob":
        raise ConnectionError(to)

@app.task(queue=os.environ["QUEUE"], track=True, backoff=(3600, 3600), save_failures=False)
def notify(recipients: list[str]) -> None:
    failed = []
    for to in recipients:
        try:
            current_job().step(to, lambda: send(to))
        except ConnectionError:
            failed.append(to)
    raise RuntimeError(f"could not reach {failed}")

notify.options(id="j").enqueue(["ada", "bob", "cy", "dan"])
app.work()
"""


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
    if release not in BESIDE_A_RECEIVE:
        Flow(app, "saga").open("rewritten")
    worker = _start(app, release, {"saga": ("workflow", program)})
    app.events.wait("reached", job="saga", name="nap")
    _await_suspension(app, "saga")
    worker.stop()


def begin_races(app: Application, release: str) -> None:
    """Each job of `RACES` has had the signal `go`, and sleeps in its `nap`."""
    worker = _start(app, release, {job: ("workflow", program) for job, program in RACES.items()})
    for job in RACES:
        _await_suspension(app, job)
        Flow(app, job).signal("go", 1)
        app.events.wait("reached", job=job, name="nap")
        _await_suspension(app, job)
    worker.stop()


def begin_late_winner(app: Application, release: str) -> None:
    """The child of `late` completed during its stop, and its branch is saved as the winner."""
    card = invoke("card", program=[hold("pays", deaf=True)], childOptions={"1": {"jobId": "card"}},
                  **_OWNED | {"task": "task"})
    work = [card, step("receipt"), nap(), invoke("next", program=[step("charge")], **_OWNED)]
    program = [first("race", work=work, stop=[receive("stop", "stop"), mark("stopped")]),
               receive("unread", "stop", 0)]
    worker, flow = _start(app, release, {"late": ("workflow", program)}), Flow(app, "late")
    flow.wait("held", name="pays")
    flow.call("send", "stop", 1)
    eventually(lambda: app.broker.job(app.queue, "card")["state"] == "cancelled")
    flow.open("pays")
    _await_suspension(app, "late", "nap")
    worker.stop()


def begin_receives(app: Application, release: str | None) -> None:
    """Each job of `RECEIVES` has received a message, has saved a step, and waits for another."""
    worker = _start(app, release, {job: ("workflow", [receive("first", "go"), step("s"), *program])
                                   for job, program in RECEIVES.items()})
    for job, name in zip(RECEIVES, ("r", "old", "r")):
        Flow(app, job).call("send", "go", 0)
        _await_suspension(app, job, name)
    worker.stop()


def begin_unsaved_failures(app: Application, release: str) -> None:
    """The Python task `notify` has failed once, and has saved only the step that succeeded."""
    variables = {"QUEEN_URL": app.broker.url, "QUEUE": app.queue,
                 "PYTHONPATH": str(released_libraries(release) / "python/src")}
    path = f"/api/v1/jobs/{quote(app.queue, safe='')}/j"
    (app.folder / "tasks.py").write_text(_SAVING_NO_FAILURES)
    with subprocess.Popen([sys.executable, app.folder / "tasks.py"],
                          env=os.environ | variables) as worker:
        eventually(lambda: "could not reach" in app.broker.http("GET", path)[1])
        worker.terminate()


def _start(app: Application, release: str | None, jobs: Mapping[str, tuple[str, Program]],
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
