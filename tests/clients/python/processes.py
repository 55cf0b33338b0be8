"""The option --processes."""
import json
from collections import Counter

from support.runner import slow
from support.waiting import eventually

from .case import WorkerCase, is_running


class Processes(WorkerCase):
    def setUp(self):
        super().setUp()
        self.create_queue(retryLimit=0)

    def test_each_child_runs_its_hooks_and_one_job_at_a_time(self):
        for n in range(3):
            self.enqueue("plain", job_id=str(n), n=n, gate="work", result=n)
        worker = self.start("--processes", 2, task={"track": True})
        children = {each["pid"] for each in self.events.wait("start", 2)}
        self.assertEqual(len(children - {worker.pid}), 2)
        self.assertEqual(self.broker.depth(self.queue), (1, 2))
        self.open("work")
        self.assert_each_ran_once(range(3))
        self.assertEqual(self.broker.job(self.queue, "2")["result"], 2)
        self.stop(worker)
        for event in ("opened", "closed"):
            self.assertEqual({each["pid"] for each in self.events.wait(event, 2)}, children)

    def test_a_crash_or_too_much_memory_ends_only_its_own_job(self):
        self.enqueue("plain", n="neighbour", gate="work")
        self.start("--processes", 2, "--max-memory", 200)
        self.events.wait("start")
        for name in ("crashes", "grows", "forks"):
            self.enqueue(name)
        self.events.wait("end", task="forks")
        self.open("work")
        self.events.wait("end", n="neighbour", task="plain")
        self.wait_until_finished()
        self.assertRegex("|".join(sorted(self.errors())),
                         r"^the job's process used \d+ MB, and the limit is 200\|"
                         r"the job's process was ended by signal 9$")

    @slow
    def test_a_timeout_kills_a_job_that_ignores_it_and_what_the_job_has_started(self):
        for name in ("polite", "spins", "plain"):
            self.enqueue(name)
        self.start("--processes", 1, task={"timeout": 1})
        self.events.wait("end", task="plain")
        [helper] = self.events.find("helper")
        self.assertEqual(self.events.wait("interrupted", reason="timeout")[0]["pid"], helper["pid"])
        eventually(lambda: not is_running(helper["helper"]))
        self.assertEqual(self.errors(), ["the job timed out after 1 s"] * 2)

    @slow
    def test_a_cancellation_and_the_end_of_the_grace_period_kill_their_jobs(self):
        self.create_queue(leaseTime=3)
        for n in "ab":
            self.enqueue("plain", job_id=n, n=n, gate="never")
        worker = self.start("--processes", 2, "--grace", 0)
        pids = {each["n"]: each["pid"] for each in self.events.wait("start", 2)}
        self.app().job(self.queue, "a").cancel()
        eventually(lambda: not is_running(pids["a"]))
        self.assertTrue(is_running(pids["b"]))
        self.stop(worker)
        self.assertFalse(is_running(pids["b"]))
        self.assertEqual([self.broker.job(self.queue, n)["state"] for n in "ab"],
                         ["cancelled", "waiting"])

    def test_blocking_code_gets_an_exception_before_its_process_is_killed(self):
        self.enqueue("sleeps", n="slow")
        worker = self.start("--processes", 1, "--kill-after", 600, task={"timeout": 0.1})
        self.events.wait("tidied", n="slow", reason="timeout")
        self.wait_until_finished()
        self.assertEqual(self.errors(), ["the job timed out after 0.1 s"])
        self.stop(worker)

        for n in "ab":
            self.enqueue("sleeps", job_id=n, n=n)
        worker = self.start("--processes", 2, "--kill-after", 600, "--grace", 0)
        self.events.wait("start", 3)
        self.app().job(self.queue, "a").cancel()
        self.events.wait("tidied", n="a", reason="cancelled")
        self.stop(worker)
        self.events.wait("tidied", n="b", reason="shutdown")
        self.assertEqual(self.broker.job(self.queue, "b")["state"], "waiting")
        self.assertEqual(self.events.find("caught"), [])

    def test_a_child_is_replaced_between_jobs(self):
        # A job leaks 60 MB, so two exceed 120 MB however small the interpreter is.
        for task, options in (("plain", ["--max-jobs", 2]),
                              ("leaks", ["--recycle-memory", 120, "--max-memory", 240])):
            for n in range(5):
                self.enqueue(task, n=n)
            self.assertEqual(self.start("--processes", 1, "--drain", *options).wait(60), 0)
            pids = Counter(each["pid"] for each in self.events.wait("end", 5, task=task))
            self.assertEqual(list(pids.values()), [2, 2, 1])
        self.assertEqual(self.errors(), [])

    def test_a_deeply_nested_payload_does_not_stop_the_worker(self) -> None:
        self.enqueue("plain", result=json.loads("[" * 503 + "]" * 503))
        self.enqueue("plain", n="next")
        self.assertEqual(self.start("--processes", 1, "--drain").wait(60), 0)
        self.events.wait("end", n="next")

    def test_children_end_with_their_supervisor(self):
        self.enqueue("spins")
        worker = self.start("--processes", 1)
        [event] = self.events.wait("helper")
        worker.kill()
        eventually(lambda: not is_running(event["pid"]) and not is_running(event["helper"]))

    def test_a_child_that_cannot_start_fails_the_worker(self):
        self.enqueue("plain")
        self.assertEqual(self.start("--processes", 1, bad_start=True).wait(60), 1)
        self.assertIn("no pool", (self.folder / "stderr").read_text())
        self.assertEqual(self.broker.depth(self.queue), (1, 0))

    @slow
    def test_a_busy_queue_does_not_starve_another(self):
        for n in range(3):
            self.enqueue("plain", n=n, gate=f"gate{n}")
        proxy = self.proxy()
        # The release arrives only after the process has become free.
        proxy.inject("ack", [lambda _: self.events.wait("end") and (503, {}, "later")])
        self.start("--processes", 1, via=proxy, other=True)
        self.events.wait("start", n=0)
        self.enqueue("plain", self.other, n="other")
        eventually(lambda: proxy.bodies("ack"))  # it has been released for other workers
        self.open("gate0")
        self.assertEqual(self.events.wait("start", 2)[1]["n"], "other")
