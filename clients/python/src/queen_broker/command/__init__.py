"""The worker command, which Django's management command shares."""
import argparse
import asyncio
import logging
import os
import sys
import threading
from concurrent.futures import Future
from dataclasses import replace
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from ..app import App
from ..base.durations import seconds
from ..client.handle import BEFORE_BLOCKING
from ..errors import QueenError
from ..jobs.current import running_job
from ..worker import DEFAULT_CONCURRENCY, DEFAULT_GATHER, DEFAULT_GRACE, WorkerOptions
from ..worker.common.options import Processes, concurrency_of
from ..worker.common.signals import end_init_on_sigterm, ignore_repeats_until_exit
from ..worker.run.runner import CLEANUP_TIME
from ..worker.worker import exit_now
from .log import configure_logging

log = logging.getLogger("queen_broker")

_EXIT_TIMEOUT = 5  # seconds for the threads and `atexit` hooks of the application; a guess


class AppNotFound(Exception):
    pass


def duration(text: str) -> float:
    """argparse shows this function's name in its error."""
    try:
        return float(text)
    except ValueError:
        return seconds("the duration", text)


def add_worker_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--concurrency", type=int, metavar="N", help="jobs of each queue that run at a time "
        f"(default: the slots or processes, or else {DEFAULT_CONCURRENCY})")
    add("--slots", type=int, metavar="N", help="jobs of all queues together that run at a time")
    add("--queue-order", type=lambda text: text.split(","), metavar="NAME,...",
        help="a free slot or process goes to the first of these queues that has jobs")
    add("--queue", action="append", dest="queues", metavar="NAME",
        help="consume only this queue; may be repeated")
    add("--label", action="append", dest="labels", default=[], metavar="NAME=VALUE",
        help="a label by which the broker's source may choose this worker; may be repeated")
    add("--grace", type=duration, default=DEFAULT_GRACE, metavar="SECONDS",
        help="time for running jobs after SIGTERM (default: %(default)s)")
    add("--gather", type=duration, default=DEFAULT_GATHER, metavar="SECONDS",
        help="time for which the jobs of a busy queue wait to share a pop or an ack; 0 is off "
             "(default: %(default)s)")
    add("--drain", action="store_true", help="exit when all queues have been empty for a second")
    add("--processes", type=int, metavar="N",
        help="run handlers in N child processes, one job at a time in each")
    add("--max-memory", type=int, metavar="MB",
        help="replace a child process that uses more memory, and fail its running job")
    add("--recycle-memory", type=int, metavar="MB",
        help="replace a child process that uses more memory after a job")
    add("--max-jobs", type=int, metavar="N", help="replace a child process after N jobs")
    add("--kill-after", type=duration, metavar="SECONDS",
        help=f"kill a child this long after its job is interrupted (default: {CLEANUP_TIME})")
    add("--health-file", metavar="PATH", help="touch this file every second while healthy")
    add("--health-port", type=int, metavar="N", help="respond to HTTP with 200 while healthy")
    add("--health-host", metavar="ADDRESS", help="the address of that port (default: all)")
    add("--ready-path", metavar="PATH",
        help="this path of that port responds with 200 only while the worker takes jobs")
    add("--log-jobs", action=argparse.BooleanOptionalAction,
        help="log the start and end of each job (default: on a terminal)")
    add("--log-level", default="info", help="default: %(default)s",
        choices=["debug", "info", "warning", "error"])


def run_worker(target: str, arguments: argparse.Namespace) -> None:
    """Exits with status 1 unless the worker was asked to stop or has drained."""
    end_init_on_sigterm()
    try:
        options = _to_options(target, arguments)
    except ValueError as error:
        sys.exit(f"error: {error}")
    app = load_app(target, options)
    configure_logging(arguments.log_level)
    status = 1
    try:
        app._worker(options).run()
        status = 0
    except (QueenError, ValueError) as error:
        sys.exit(f"error: {error}")
    finally:
        ignore_repeats_until_exit()
        if any(not each.daemon for each in threading.enumerate()[1:]):
            # Python would wait for the threads of the handlers that were left behind.
            timer = threading.Timer(_EXIT_TIMEOUT, exit_now, [status])
            timer.daemon = True
            timer.start()


def _to_options(target: str, arguments: argparse.Namespace) -> WorkerOptions:
    processes = None
    if arguments.processes is not None:
        processes = Processes(arguments.processes, target, arguments.log_level,
                              arguments.max_memory, arguments.recycle_memory, arguments.max_jobs,
                              CLEANUP_TIME if (time := arguments.kill_after) is None else time)
    for name in () if processes else ("max_memory", "recycle_memory", "max_jobs", "kill_after"):
        if getattr(arguments, name) is not None:
            raise ValueError(f"--{name.replace('_', '-')} needs --processes")
    concurrency = concurrency_of(arguments.concurrency, arguments.slots, arguments.processes)
    return WorkerOptions(
        concurrency, arguments.queues,
        arguments.grace, arguments.drain, arguments.health_file, arguments.health_port,
        arguments.health_host, processes, arguments.log_jobs,
        labels=dict(label.partition("=")[::2] for label in arguments.labels),
        slots=arguments.slots, queue_order=arguments.queue_order, gather=arguments.gather,
        ready_path=arguments.ready_path)


def load_app(target: str, options: WorkerOptions = WorkerOptions()) -> App:
    """Imports MODULE:APP or FILE.py:APP. Raises AppNotFound."""
    module, _, name = target.partition(":")
    name = name or "app"
    if module.endswith(".py") and Path(module).is_file():
        module = _module_of(Path(module))

    def work_while_importing(result: Future[Any]) -> None:
        """A module that waits for its own job would otherwise keep its worker from starting."""
        if running_job():  # the module has started a worker, whose handler is waiting
            return
        if isinstance(app := getattr(sys.modules.get(module), name, None), App):
            log.warning('module %s waits for a job on import; put that under '
                        'if __name__ == "__main__"', module)
            local = replace(options, drain=False, processes=None, queue_order=None)
            asyncio.run(_work_until(result, app, local))

    importing = BEFORE_BLOCKING.set(work_while_importing)
    _set_up_django()
    try:
        app = getattr(import_module(module), name, None)
    except ModuleNotFoundError as error:
        if not f"{module}.".startswith(f"{error.name}."):
            raise  # an import in the application has failed, and the traceback shows which
        raise AppNotFound(f"cannot find module {module}") from None
    _set_up_django()  # the module may have named the settings
    BEFORE_BLOCKING.reset(importing)
    if not isinstance(app, App):
        raise AppNotFound(f"module {module} has no App named {name}")
    return app


def _module_of(file: Path) -> str:
    """Makes a file importable under the name that it has in its package."""
    file = Path(os.path.abspath(file))
    root = next(each for each in file.parents if not (each / "__init__.py").exists())
    if str(root) not in sys.path:
        sys.path.insert(0, str(root))
    return ".".join(file.relative_to(root).with_suffix("").parts).removesuffix(".__init__")


def _set_up_django() -> None:
    if os.environ.get("DJANGO_SETTINGS_MODULE") and find_spec("django"):
        if not import_module("django.apps").apps.ready:
            import_module("django").setup()


async def _work_until(result: Future[Any], app: App, options: WorkerOptions) -> None:
    BEFORE_BLOCKING.set(lambda _: None)  # handlers inherit this context
    stop = asyncio.Event()
    done = asyncio.gather(asyncio.wrap_future(result), return_exceptions=True)
    done.add_done_callback(lambda _: stop.set())
    await app._worker(options).run_async(stop)
