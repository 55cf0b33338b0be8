"""producer.py URL TOKEN TENANT TIMEOUT: enqueues a job of worker.py for each line of its input.

It prints an empty line when it is ready, and then one line for each job: empty, or the error.
"""
import logging
import sys

from queen_broker import App, QueenError

url, token, tenant, timeout = sys.argv[1:]
logging.getLogger("queen_broker").setLevel(logging.ERROR)  # it warns of every retry
app = App(url, token=token, tenant=tenant, push_timeout=float(timeout))
record = app.task(queue="tasks", name="record", remote=True)(lambda name: None)

print(flush=True)
for line in sys.stdin:
    try:
        record.enqueue(line.removesuffix("\n"))
    except QueenError as error:
        print(repr(error), flush=True)
    else:
        print(flush=True)
