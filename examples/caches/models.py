"""A task with a cache. Run it with: python -m queen_broker worker models:app --concurrency 2"""
import time
from functools import lru_cache

from queen_broker import App, current_job

app = App(name="models")


@lru_cache(maxsize=9)
def load_model(customer: str) -> float:
    """Returns when the model was loaded."""
    time.sleep(0.6)
    return time.time()


@app.task(queue="models", key=lambda customer, **_: customer, track=True)
def predict(customer: str) -> dict[str, float]:
    started = time.time()
    was_loaded = load_model(customer) <= started
    time.sleep(0.2)
    return {"hit": was_loaded, "enqueued": current_job().enqueued_at.timestamp(),
            "started": started, "finished": time.time()}
