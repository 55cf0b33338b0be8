"""The application of the Celery test. QUEEN_ADDRESS is the broker's loopback address."""
import os
import signal
from pathlib import Path

from celery import Celery

app = Celery(broker=f"sqs://dummy:dummy@{os.environ['QUEEN_ADDRESS']}")
app.conf.update(
    task_acks_late=True,
    broker_transport_options={"is_secure": False, "visibility_timeout": 3, "wait_time_seconds": 1},
)


@app.task(name="record")
def record(folder, name):
    if name == "fatal" and not Path(folder, "started").exists():
        Path(folder, "started").touch()
        signal.pause()  # until the test kills the worker
    Path(folder, f"{name}.done").touch()
