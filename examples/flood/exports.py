"""A task that four customers share. Run it with: python -m queen_broker worker exports:app"""
import time

from queen_broker import App, current_job

app = App(name="exports")


@app.task(queue="exports", key=lambda customer, **_: customer, track=True)
def export(customer: str, seconds: float) -> float:
    """Returns how long the job has waited."""
    waited = time.time() - current_job().enqueued_at.timestamp()
    time.sleep(seconds)
    return waited
