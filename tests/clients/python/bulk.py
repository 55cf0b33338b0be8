"""What `enqueue_many` stores when a job is invalid, or the broker fails."""
import itertools
from typing import Any

from harness.scenario import steps
from queen_broker import (
    BrokerError, BufferFullError, PartialEnqueueError, UnavailableError, current_job)
from queen_broker.testing import capture

from .case import WorkerCase


class Bulk(WorkerCase):
    def task(self, **options: Any) -> Any:
        declare = self.app(**options).task(
            queue=self.queue, name="step", remote=True, key=lambda n, shop: shop)
        return declare(lambda n, shop="a": None)

    def test_an_invalid_job_is_named_and_none_is_sent(self) -> None:
        self.create_queue()
        task = self.task()
        for bad, kind in [({"n": float("nan")}, ValueError), ({"m": 1}, TypeError),
                          ({"n": {7: 20}}, TypeError), ({"n": 1, "shop": ""}, ValueError),
                          ({"n": 1, "shop": "p" * 300}, BrokerError)]:
            with self.subTest(bad), self.assertRaisesRegex(kind, r"^jobs\[2\] is invalid"):
                task.enqueue_many(iter([*steps(range(2)), bad, {"n": 3}]))
        task.enqueue(0)  # it follows any job that was sent
        self.assertEqual(self.broker.depth(self.queue), (1, 0))

    def test_the_error_of_a_rejected_job_says_which_are_stored(self) -> None:
        delayed = self.task().options(delay=600)  # such a job may have only 1 MiB
        with self.assertRaisesRegex(PartialEnqueueError, r"2 of 3 .* jobs\[1\]") as raised:
            delayed.enqueue_many([{"n": 0}, {"n": "x" * 2**21}, {"n": 2}])
        self.assertIsInstance(raised.exception.failed[1], BrokerError)
        self.assertEqual(list(raised.exception.stored), [0, 2])
        self.assertCountEqual([each.id for each in raised.exception.stored.values()],
                              [each["txn"] for each in self.broker.timers(self.queue)])

    def test_an_outage_ends_the_call_at_its_first_timeout(self) -> None:
        proxy = self.proxy()
        proxy.inject("push", itertools.chain([lambda _: None], itertools.repeat((503, {}, {}))))
        task = self.task(via=proxy, max_buffer_bytes=1, push_timeout=2)
        with self.assertRaises(PartialEnqueueError) as raised:
            task.enqueue_many(steps(range(4)))
        self.assertEqual({n: type(each) for n, each in raised.exception.failed.items()},
                         {1: UnavailableError, 2: BufferFullError, 3: BufferFullError})

    def test_a_generator_may_change_a_value_and_the_context_after_it_has_yielded(self) -> None:
        app, chunk, context = self.app(), [], {}

        @app.around_enqueue
        def add_customer(job: Any) -> Any:
            job.headers.update(context)
            yield

        def rows() -> Any:
            for customer in "ab":
                context["customer"] = customer
                chunk[:] = [customer]
                yield {"n": chunk}

        app.task(queue=self.queue, name="step", remote=True)(lambda n: None).enqueue_many(rows())
        self.assertEqual([(each["data"]["args"]["n"], each["headers"]["customer"])
                          for each in self.broker.take(self.queue)], [(["a"], "a"), (["b"], "b")])

    def test_each_child_gets_the_arguments_that_its_call_was_made_with(self) -> None:
        app, seen = self.app(), []
        child = app.task(name="child")(lambda chunk: seen.append(chunk))

        @app.workflow
        def parent() -> None:
            chunk, calls = [], []
            for row in 1, 2:
                chunk[:] = [row]
                calls.append(child.call(chunk))
            current_job().children("all", calls)

        with capture(app) as jobs:
            parent.enqueue()
            jobs.run()
        self.assertEqual(seen, [[1], [2]])

    def test_each_job_can_have_its_own_id(self) -> None:
        task = self.task()
        task.enqueue_many(steps([0]), ids=[0])
        repeated = task.enqueue_many(steps(range(2)), ids=range(2))
        self.assertEqual([(each.id, each.duplicate) for each in repeated],
                         [("0", True), ("1", False)])
        tracked = task.enqueue_many(steps(range(2)), job_ids=["a", "b"])
        self.assertEqual([each.job_id for each in tracked], ["a", "b"])
        self.assertRaisesRegex(ValueError, "one entry", task.enqueue_many, steps([0]), ids=[5, 6])
        self.assertRaisesRegex(ValueError, "one entry", task.enqueue_many, steps([0, 1]), ids=[5])
        self.assertEqual(self.broker.depth(self.queue), (4, 0))
