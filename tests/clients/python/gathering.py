"""How long acks wait for each other."""
import asyncio
from typing import Any
from unittest import IsolatedAsyncioTestCase, TestCase, mock

from queen_broker.protocol.queues import QueueSettings
from queen_broker.worker import WorkerOptions
from queen_broker.worker.common.delivery import Delivery
from queen_broker.worker.report import gathering
from queen_broker.worker.report.acks import Acks
from support.waiting import TIMEOUT

SHORT, LONG = 3600, 7200


async def is_over(wait: asyncio.Task[None]) -> bool:
    for _ in range(10):
        await asyncio.sleep(0)
    return wait.done()


@mock.patch.object(gathering, "_MAX_WAIT", SHORT)
class Gathering(IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.gathering = gathering.Gathering()

    def end_one_of(self, jobs: int, wait: float = SHORT) -> asyncio.Task[None]:
        self.gathering.received(jobs)
        self.gathering.ended(urgent=not wait, long_wait=wait)
        return asyncio.create_task(self.gathering.wait())

    async def test_neither_a_lone_job_nor_a_failure_waits(self) -> None:
        self.assertTrue(await is_over(self.end_one_of(1)))
        self.assertTrue(await is_over(self.end_one_of(3, wait=0)))

    async def test_an_ack_waits_until_the_last_neighbour_has_ended(self) -> None:
        wait = self.end_one_of(3)
        for expected in (False, True):
            self.gathering.ended(urgent=False)
            self.assertEqual(await is_over(wait), expected)

    async def test_acks_wait_for_a_long_job_only_once(self) -> None:
        with mock.patch.object(gathering, "_MAX_WAIT", 0.001):
            await self.end_one_of(2, 0.001)
        self.assertTrue(await is_over(self.end_one_of(1)))
        self.gathering.ended(urgent=False)
        self.assertFalse(await is_over(self.end_one_of(2)))

    async def test_a_long_wait_includes_the_jobs_that_have_outlasted_a_short_one(self) -> None:
        with mock.patch.object(gathering, "_MAX_WAIT", 0.001):
            await self.end_one_of(2, 0.001)
        wait = self.end_one_of(1, LONG)
        self.assertFalse(await is_over(wait))
        self.gathering.ended(urgent=False, long_wait=LONG)
        self.assertTrue(await is_over(wait))

    async def test_a_flush_or_a_shorter_wait_ends_a_long_one(self) -> None:
        ended = self.gathering.ended
        for end in (self.gathering.flush, lambda: ended(urgent=True), lambda: ended(urgent=False)):
            with mock.patch.object(gathering, "_MAX_WAIT", 0.001):
                wait = self.end_one_of(3, LONG)
                self.assertFalse(await is_over(wait))
                end()
                await asyncio.wait_for(wait, TIMEOUT)

    async def test_a_long_wait_begins_when_its_job_ends(self) -> None:
        with mock.patch.object(gathering, "_MAX_WAIT", 0.001):
            self.gathering.received(2)
            self.gathering.ended(urgent=False, long_wait=0.01)
            await asyncio.sleep(0.01)  # timers fire in order
            self.assertTrue(await is_over(asyncio.create_task(self.gathering.wait())))


def long_wait(may_gather: bool = True, **changes: dict[str, Any]) -> float:
    message = {"deliveryAttempt": 1, "partition": "p", "partitionId": "p", "offset": 0, "data": {},
               "createdAt": "", "transactionId": "t", **changes.get("message", {})}
    lease = mock.Mock(**{"is_busy": True, "is_limited": False, **changes.get("lease", {})})
    settings = QueueSettings(**{"ordered": False, **changes.get("settings", {})})
    acks = Acks(mock.Mock(options=WorkerOptions(gather="1s")), mock.Mock(), None)
    acks.may_gather = lambda: may_gather
    return acks._long_wait(Delivery("q", message, lease, settings),
                           {"status": "completed", **changes.get("outcome", {})})


class LongWaits(TestCase):
    def test_an_ack_waits_long_only_if_nothing_depends_on_it(self) -> None:
        self.assertEqual(long_wait(), 1)
        self.assertEqual(long_wait(outcome={"status": "failed"}), 0)
        self.assertEqual(long_wait(may_gather=False), 0)
        for part, changes in {
            "message": {"jobId": "a", "deliveryAttempt": 2, "lastDelivery": True},
            "lease": {"is_busy": False, "is_limited": True},
            "settings": {"ordered": True, "keyed": True, "max_in_flight": 5},
            "outcome": {"emits": "{}"},
        }.items():
            for name, value in changes.items():
                self.assertEqual(long_wait(**{part: {name: value}}), 0, name)

    def test_gather_is_at_most_a_second(self) -> None:
        for value, error in [(-1, "a number of seconds, not -1"), (25, "at most 1s, such as"),
                             ("1001ms", "at most 1s")]:
            with self.assertRaisesRegex(ValueError, f"gather must be {error}"):
                WorkerOptions(gather=value)
