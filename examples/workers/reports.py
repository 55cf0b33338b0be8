"""A tracked task. Start its worker with: python -m queen_broker worker reports:app"""
from queen_broker import App

app = App(name="reports")


@app.task(queue="reports", track=True)
def total(numbers: list[int]) -> int:
    return sum(numbers)


if __name__ == "__main__":  # the worker imports this module too
    job = total.options(priority=5).enqueue(numbers=[1, 2, 3])
    print(job.result(timeout=30))

    later = total.options(job_id="nightly", delay=3600).enqueue(numbers=[4, 5])
    print(later.status().state, later.cancel().state)
