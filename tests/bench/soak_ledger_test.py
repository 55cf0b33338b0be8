"""The soak's verdict and latencies, from events with known answers."""
import unittest

from soak_ledger import KEY_LIMIT, Ledger


class SoakLedger(unittest.TestCase):
    def setUp(self):
        self.ledger = Ledger(rate=4)

    def record(self, event, **fields):
        self.ledger.record({"event": event, **fields})

    def test_a_late_first_batch_does_not_shorten_latencies(self):
        for n in range(3):  # due at 100, 100.25 and 100.5
            self.record("enqueue", n=n, kind="plain", time=100.5)
        for n in range(3):
            self.record("effect", n=n, name="done", time=100.75)
        self.assertEqual(self.ledger.latencies, [0.75, 0.5, 0.25])

    def test_latency_includes_the_wait_of_a_blocked_producer(self):
        self.record("enqueue", n=0, kind="plain", time=100)
        self.record("enqueue", n=1, kind="plain", time=105)
        self.record("effect", n=1, name="done", time=105.25)
        self.assertEqual(self.ledger.latencies, [5])

    def test_a_job_is_unfinished_until_its_last_effect(self):
        self.record("enqueue", n=0, kind="flaky", time=100)
        self.record("effect", n=0, name="failed", time=101)
        self.assertEqual(self.ledger.unfinished[0].missing, {"done"})
        self.record("effect", n=0, name="done", time=102)
        self.assertEqual((self.ledger.unfinished, self.ledger.violations), ({}, []))

    def test_a_repeated_effect_is_a_violation(self):
        self.record("enqueue", n=0, kind="plain", time=100)
        self.record("effect", n=0, name="done", time=101)
        self.record("effect", n=0, name="done", time=102)
        self.assertEqual(self.ledger.violations, ["job 0: the effect 'done' is repeated or wrong"])

    def test_one_job_over_the_limit_of_a_key_is_a_violation(self):
        self.record("enqueue", n=0, kind="wave", time=100)
        for index in range(KEY_LIMIT["running"] + 1):
            self.record("start", n=0, index=index, key="acme", time=101)
        self.assertEqual(self.ledger.violations, ["job 0: 3 jobs of its key ran at once"])
