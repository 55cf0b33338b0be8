"""Processes jobs. With --drain, it exits when none has arrived for a second."""
import sys
from typing import Any

from broker import call


def send_mail(job: dict[str, Any]) -> None:
    if "@" not in job["to"]:
        raise ValueError(f"{job['to']} is not an address")
    print("sent to", job["to"], flush=True)


def work(drain: bool) -> None:
    timeout = 1000 if drain else 30000
    while True:
        batch = call(f"pop/queue/mail?batch=1&wait=true&timeout={timeout}")
        if batch is None:
            if drain:
                return
            continue
        message = batch["messages"][0]
        ack = {key: message[key] for key in ("partitionId", "offset", "leaseId")}
        try:
            send_mail(message["data"])
            ack.update(status="completed")
        except Exception as error:
            ack.update(status="failed", error=str(error))
        [result] = call("ack", ack)
        if not result["success"]:
            print("ack rejected:", result["error"], file=sys.stderr)


work(drain="--drain" in sys.argv)
