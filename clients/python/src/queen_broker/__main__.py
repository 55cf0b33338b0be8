"""The command line: python -m queen_broker worker MODULE:APP."""
import argparse

from .command import AppNotFound, add_worker_arguments, run_worker
from .version import __version__


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m queen_broker", allow_abbrev=False)
    parser.add_argument("--version", action="version", version=f"queen-broker {__version__}")
    commands = parser.add_subparsers(required=True, dest="command")
    worker = commands.add_parser("worker", help="run the tasks and consumers of an App",
                                 allow_abbrev=False)
    worker.add_argument("app", metavar="MODULE:APP",
                        help="the App; MODULE may be a file, and APP defaults to 'app'")
    add_worker_arguments(worker)
    arguments = parser.parse_args()
    try:
        run_worker(arguments.app, arguments)
    except AppNotFound as error:
        worker.error(str(error))


if __name__ == "__main__":
    main()
