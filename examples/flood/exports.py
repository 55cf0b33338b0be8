"""A task that four customers share. Run it with: python -m queen_broker worker exports:app"""
import time

from queen_broker import App

app = App(strict=True)


@app.task(queue="exports")
def export(customer: str, enqueued_at: float) -> None:
    print(f"{customer} waited {time.time() - enqueued_at:.2f} s")
    time.sleep(1)
