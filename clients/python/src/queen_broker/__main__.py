"""The command line: python -m queen_broker worker MODULE:APP."""
import argparse
import importlib
import logging
import sys

from .app import App
from .errors import QueenError
from .worker import DEFAULT_CONCURRENCY, DEFAULT_GRACE


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m queen_broker")
    commands = parser.add_subparsers(required=True, dest="command")
    worker = commands.add_parser("worker", help="run the tasks and consumers of an App")
    worker.add_argument("app", metavar="MODULE:APP", help="the App; APP defaults to 'app'")
    worker.add_argument("--concurrency", type=int, default=DEFAULT_CONCURRENCY, metavar="N",
                        help="jobs of each queue that run at a time (default: %(default)s)")
    worker.add_argument("--queue", action="append", dest="queues", metavar="NAME",
                        help="consume only this queue; may be repeated")
    worker.add_argument("--grace", type=float, default=DEFAULT_GRACE, metavar="SECONDS",
                        help="time for running jobs after SIGTERM (default: %(default)s)")
    worker.add_argument("--drain", action="store_true",
                        help="exit when the queues have been empty for a second")
    worker.add_argument("--log-level", default="info", help="default: %(default)s",
                        choices=["debug", "info", "warning", "error"])
    arguments = parser.parse_args()

    module, _, name = arguments.app.partition(":")
    try:
        app = getattr(importlib.import_module(module), name or "app", None)
    except ModuleNotFoundError as error:
        if not f"{module}.".startswith(f"{error.name}."):
            raise  # an import in the application has failed, and the traceback shows which
        worker.error(f"cannot find module {module}")
    if not isinstance(app, App):
        worker.error(f"module {module} has no App named {name or 'app'}")
    # This has no effect if the application has configured logging.
    logging.basicConfig(level=arguments.log_level.upper(),
                        format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    try:
        app.work(concurrency=arguments.concurrency, queues=arguments.queues,
                 grace=arguments.grace, drain=arguments.drain)
    except (QueenError, ValueError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
