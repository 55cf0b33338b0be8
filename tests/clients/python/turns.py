"""The order of events between the control loop and a job's thread, which no scenario can force."""
import unittest
from types import SimpleNamespace

from queen_broker.worker import WorkerOptions
from queen_broker.worker.schedule.turns import Turns


class Yielding(unittest.TestCase):
    def must_yield_at_start(self, others_want, **options):
        turns = Turns(SimpleNamespace(free=1), WorkerOptions(slots=1, **options), members=2)
        pool, _ = turns.line = [
            SimpleNamespace(subscription=SimpleNamespace(queue=queue, source=None),
                            slots=SimpleNamespace(running=[]), wanted=wanted, must_yield=False)
            for queue, wanted in (("own", 1), ("other", others_want))]
        turns.note_start(pool)
        return pool.must_yield

    def test_a_job_knows_before_it_starts_that_another_queue_is_next(self):
        self.assertTrue(self.must_yield_at_start(1))

    def test_a_slot_stays_with_its_queue_if_the_other_is_idle_or_ranks_lower(self):
        self.assertFalse(self.must_yield_at_start(0))
        self.assertFalse(self.must_yield_at_start(1, queue_order=["own", "other"]))
