"""How long acks wait for each other."""
import asyncio
from unittest import IsolatedAsyncioTestCase, mock

from queen_broker.worker import gathering


async def is_over(wait: asyncio.Task[None]) -> bool:
    for _ in range(10):
        await asyncio.sleep(0)
    return wait.done()


@mock.patch.object(gathering, "_MAX_WAIT", 3600)
class Gathering(IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.gathering = gathering.Gathering()

    def end_one_of(self, jobs: int, urgent: bool = False) -> asyncio.Task[None]:
        self.gathering.received(jobs)
        self.gathering.ended(urgent)
        return asyncio.create_task(self.gathering.wait())

    async def test_neither_a_lone_job_nor_a_failure_waits(self) -> None:
        self.assertTrue(await is_over(self.end_one_of(1)))
        self.assertTrue(await is_over(self.end_one_of(3, urgent=True)))

    async def test_an_ack_waits_until_the_last_neighbour_has_ended(self) -> None:
        wait = self.end_one_of(3)
        for expected in (False, True):
            self.gathering.ended(urgent=False)
            self.assertEqual(await is_over(wait), expected)

    async def test_acks_wait_for_a_long_job_only_once(self) -> None:
        with mock.patch.object(gathering, "_MAX_WAIT", 0):
            await self.end_one_of(2)
        self.assertTrue(await is_over(self.end_one_of(1)))
        self.gathering.ended(urgent=False)
        self.assertFalse(await is_over(self.end_one_of(2)))
