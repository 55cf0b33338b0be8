"""held.py [work | work_async]: the README's App, which a test can hold at several places."""
import asyncio
import atexit
import logging
import os
import signal
import sys
import time
from collections.abc import Iterator

from queen_broker import Job
from tasks import app


def reach(place: str) -> None:
    os.write(1, f"at {place}\n".encode())
    while os.path.exists(f"hold-{place}"):
        time.sleep(0.02)


@app.around_run
def hold_job(job: Job) -> Iterator[None]:
    reach("job")
    yield


app.on_start(lambda: reach("start"))
app.on_stop(lambda: reach("stop"))

if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    if sys.argv[1] == "work":
        app.work(grace=600)
    else:
        asyncio.run(app.work_async(grace=600))
    signal.raise_signal(signal.SIGTERM)  # a copy that arrives after the worker has ended
    reach("end")
else:
    atexit.register(reach, "exit")
