"""Writes the last of `DUMPS`. QUEEND must be a broker that serves the libraries of its releases."""
import itertools
import lzma
import re
import subprocess
from contextlib import closing
from pathlib import Path

from harness.flows import Application

from .frozen import DUMPS, FROZEN, broker_with, queue_of


def main() -> None:
    name, releases = list(DUMPS.items())[-1]
    broker = broker_with("")
    for release, language in itertools.product(releases, ("python", "typescript")):
        for begin in FROZEN[release]:
            queue = queue_of(begin, release, language)
            with closing(Application(broker=broker, queue=queue, language=language)) as app:
                begin(app, release)
    broker.sql("create table public.recorded as select now() as at")
    broker.stop()
    dump = subprocess.check_output(
        [Path(broker.psql[0]).with_name("pg_dump"), "--no-owner", broker.conninfo], text=True)
    # Only recent versions of psql know these commands.
    dump = re.sub(r"(?m)^\\(un)?restrict .*\n", "", dump)
    Path(__file__).with_name(name).write_bytes(lzma.compress(dump.encode()))


if __name__ == "__main__":
    main()
