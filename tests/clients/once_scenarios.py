"""Tasks that run at most once."""
import itertools

from harness.proxy import LOSE
from hook_scenarios import HookScenario
from support.waiting import eventually

ONCE = {"track": True, "atMostOnce": True}


class AtMostOnce(HookScenario):
    def test_a_crash_makes_a_started_job_dead_and_a_prefetched_one_still_runs(self) -> None:
        self.create_queue(leaseTime=3, retryDelay=0)
        producer = self.driver(tasks=[], declare=self.declare(**ONCE))
        self.send(producer, "started", "started", gate="end")
        self.send(producer, "prefetched")
        pop_both = f"pop/queue/{self.escaped_queue}?batch=2&wait=true"
        (proxy := self.proxy()).inject("pop", [lambda _: (200, {}, self.broker.call(pop_both))])
        proxy.inject("ack", itertools.repeat((503, {}, {})))  # or it would release the second
        killed = self.start({"concurrency": 1}, {"via": proxy}, **ONCE, onFailure=False)
        self.events.wait("start")
        killed.kill()
        self.create_queue(retryDelay=0)

        worker = self.start(**ONCE)
        self.assert_hook("started", state="dead", errorType="Interrupted", steps={})
        self.events.wait("end", n="prefetched")
        self.assertEqual([(each["n"], each["attempt"]) for each in self.events.find("start")],
                         [("started", 1), ("prefetched", 2)])

        worker.open("end")
        self.call(worker, "retry", "started")
        self.events.wait("end", n="started")

    def test_a_job_that_a_shutdown_cuts_off_is_named_and_does_not_start_again(self) -> None:
        worker = self.start({"graceMs": 0}, {"async": True}, **ONCE)
        self.send(worker, 0, "payout", gate="never")
        self.events.wait("start")
        worker.stop()
        self.start(**ONCE)
        self.assert_hook(0, state="dead", errorType="Interrupted")
        self.assertEqual(self.events.numbers("start"), [0])
        self.assertRegex(str(self.events.find("log", warning=True)),
                         "job payout [^']* is interrupted, because the grace period has ended")

    def test_an_error_or_the_crash_of_a_child_process_is_not_retried(self) -> None:
        producer = self.driver(tasks=[], declare=self.declare(**ONCE))
        self.send(producer, "fails", failures=1)
        self.send(producer, "crashes", crash=True)
        self.start({"processes": 1}, **ONCE)
        self.assert_hook("fails", attempts=1)
        self.assert_hook("crashes", attempts=1, errorType="Crash")

    def test_a_job_that_postpones_itself_returns_also_if_a_response_is_lost(self) -> None:
        (proxy := self.proxy()).inject("steps", [LOSE, None, LOSE])
        worker = self.start(settings={"via": proxy}, **ONCE)
        self.send(worker, 0, postponeUntil="ready")
        self.events.wait("start", 3)
        worker.open("ready")
        self.events.wait("end")
        self.wait_until_finished()
        self.assertNotIn("$start", str(self.events.find("log")))

    def test_a_job_whose_start_cannot_be_recorded_does_not_run(self) -> None:
        self.create_queue()
        self.broker.push(self.queue, [{"task": "job", "args": {"n": "untracked"}}])
        self.start(**ONCE)
        [dead] = eventually(lambda: self.broker.dead_letters(self.queue))
        self.assertIn("only a tracked job", dead["errorMessage"])
        self.assertEqual(self.events.find("start"), [])
