"""Writes frozen.sql.xz. QUEEND must be a broker that serves the libraries in `FROZEN`."""
import itertools
import lzma
import re
import subprocess
from contextlib import closing
from pathlib import Path

from harness.flows import Application

from .frozen import DUMP, FROZEN, broker_with, queue_of


def main() -> None:
    broker = broker_with("")
    for release, language in itertools.product(FROZEN, ("python", "typescript")):
        for begin in FROZEN[release]:
            queue = queue_of(begin, release, language)
            with closing(Application(broker=broker, queue=queue, language=language)) as app:
                begin(app, release)
    broker.sql("create table public.recorded as select now() as at")
    broker.stop()
    dump = subprocess.check_output(
        [Path(broker.psql[0]).with_name("pg_dump"), "--no-owner", broker.conninfo], text=True)
    # Only recent versions of psql know these commands.
    DUMP.write_bytes(lzma.compress(re.sub(r"(?m)^\\(un)?restrict .*\n", "", dump).encode()))


if __name__ == "__main__":
    main()
