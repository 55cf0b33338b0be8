import logging

from queen_broker import App, Job

logging.basicConfig(level=logging.INFO)
app = App()


@app.consumer("orders", group="billing")
def bill(job: Job) -> None:
    logging.info("billing: %s %s", job.partition, job.payload["event"])


@app.consumer("orders", group="mail")
def notify(job: Job) -> None:
    logging.info("mail: %s %s", job.partition, job.payload["event"])


for event in ("placed", "paid"):
    app.push("orders", {"event": event}, partition="order-7")
app.work(drain=True)
