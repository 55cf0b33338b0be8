"""Tasks that behave badly.

Its settings are `app` and `task` (their options), `declare` (for `app.queue`), `other` (a second
queue) and `bad_start`.
"""
import asyncio
import multiprocessing
import os
import signal
import subprocess
import sys
import time

from report import SETTINGS, emit, wait_for

from queen_broker import App, PermanentError, Postpone, current_job

app = App(**SETTINGS.get("app", {}))
task = app.task(queue=SETTINGS["queue"], **SETTINGS.get("task", {}))
if "declare" in SETTINGS:
    app.queue(SETTINGS["queue"], **SETTINGS["declare"])


@app.on_start
async def open_pools():
    if SETTINGS.get("bad_start"):
        raise RuntimeError("no pool")
    emit("opened")


@app.on_stop
def close_pools():
    emit("closed")


@app.around_run
def report(job):
    emit("start", task=job.task, n=job.payload["args"].get("n"), attempt=job.attempt,
         last=job.last_attempt)
    yield
    emit("end", task=job.task, n=job.payload["args"].get("n"))


@task
def plain(n=None, gate=None, result=None):
    wait_for(gate)
    return result


@task
async def blocking(n=None, gate=None):
    wait_for(gate)


@task
def polite():
    current_job().interrupted.wait()
    emit("interrupted", reason=current_job().interruption)
    raise RuntimeError("interrupted")


@task
async def tidy():
    try:
        await asyncio.Event().wait()
    finally:
        await asyncio.sleep(0.3)
        emit("tidied")


@task
def decorated():
    """Returns an awaitable, as a plain decorator around an async function does."""
    return tidy()


@task
async def in_thread():
    await asyncio.to_thread(wait_for, "never")


@task
async def exits(nested):
    async def leave():
        sys.exit(3)

    await (asyncio.create_task(leave()) if nested else leave())


@task
def forks():
    with multiprocessing.get_context("fork").Pool(2) as pool:
        assert pool.map(abs, [-1, -2]) == [1, 2]
    child = multiprocessing.get_context("fork").Process(target=time.sleep, args=[600])
    child.start()
    child.terminate()
    child.join()
    assert child.exitcode == -signal.SIGTERM


@task
def fails(depth=0):
    return descend(depth)


def descend(depth):
    """Two functions alternate, because Python shortens the traceback of a simple recursion."""
    if not depth:
        raise RuntimeError("it failed")
    return (lambda: descend(depth - 1))()


@task
async def grouped(permanent):
    async def give_up():
        raise PermanentError("hopeless") if permanent else Postpone(3600)

    async with asyncio.TaskGroup() as group:
        group.create_task(give_up())


@task
def crashes():
    # This process shares the open files of the one that crashes.
    multiprocessing.get_context("fork").Process(target=time.sleep, args=[600]).start()
    os.kill(os.getpid(), signal.SIGKILL)


@task
def grows():
    hoard = b"x" * 300 * 2**20
    wait_for("never")
    return len(hoard)


leaked = []


@task
def leaks(n):
    leaked.append(b"x" * 60 * 2**20)


@task
def sleeps(n=None):
    try:
        time.sleep(600)
    except Exception:
        emit("caught")
    finally:
        emit("tidied", n=n, reason=current_job().interruption)


@task
def spins():
    emit("helper", helper=subprocess.Popen(["sleep", "600"]).pid)
    sum(range(10**15))  # holds the interpreter's lock


@task
def parent(gate):
    wait_for(gate)
    elsewhere.enqueue(n="child")


elsewhere = app.task(queue=SETTINGS["queue"] + "-other", name="plain",
                     remote=not SETTINGS.get("other"))(plain.__wrapped__)
