"""Run it with: ./with-broker python -m unittest"""
from unittest import IsolatedAsyncioTestCase

from queen_broker import App

app = App(name="reports")


@app.task(queue="reports", track=True)
def total(numbers: list[int]) -> int:
    return sum(numbers)


class Reports(IsolatedAsyncioTestCase):
    async def test_a_worker_adds_the_numbers(self) -> None:
        async with app.running():
            job = await total.enqueue_async([1, 2, 3])
            self.assertEqual(await job.result_async(timeout="2m"), 6)
