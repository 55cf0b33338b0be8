"""Pushes the events of one order, and consumes them in sequence as the group "billing"."""
from queen_broker import App, Job

app = App(name="orders")


@app.consumer("orders", group="billing")
def bill(job: Job) -> None:
    print("billing:", job.partition, job.payload["event"])


for event in ("placed", "paid"):
    app.push("orders", {"event": event}, partition="order-7")
app.work(drain=True)
