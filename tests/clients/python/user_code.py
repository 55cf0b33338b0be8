"""Handlers cannot break a worker that runs them in its own process."""
import asyncio
import urllib.request
from unittest.mock import Mock

from queen_broker.worker.report.outcome import RELEASED
from queen_broker.worker.run.execution import Execution
from support.broker import reserve_port
from support.runner import slow
from support.waiting import eventually

from .case import WorkerCase


class UserCode(WorkerCase):
    def test_a_task_may_fork_and_terminate_processes(self):
        self.create_queue(retryLimit=0)
        for _ in range(5):
            self.enqueue("forks")
        worker = self.start("--concurrency", 1)
        self.events.wait("end", 5)
        self.enqueue("plain")
        self.events.wait("end", task="plain")
        self.stop(worker)

    def test_leases_and_acks_go_on_while_a_handler_blocks_the_event_loop(self):
        self.create_queue(leaseTime=2)
        self.enqueue("blocking", n=0)
        self.enqueue("blocking", n=1, gate="work")
        proxy = self.proxy()
        self.start(via=proxy)
        eventually(lambda: len(proxy.bodies("lease")) >= 4)
        self.assertEqual(self.broker.depth(self.queue), (0, 1))
        self.open("work")
        self.assert_each_ran_once([0, 1])

    def test_a_worker_whose_slots_have_all_outlived_their_timeout_exits(self):
        self.create_queue(retryLimit=9, maxInFlight=1)
        self.enqueue("plain", gate="never")
        worker = self.start("--concurrency", 2, "--grace", 0.1, task={"timeout": 0.2})
        self.assertEqual(worker.wait(60), 1)
        self.events.wait_for_log("every slot")
        self.events.wait_for_log("keeps its slot", 2)
        self.assertEqual([each["attempt"] for each in self.events.find("start")], [1, 2])

    def test_interrupted_handlers_clean_up_and_threads_do_not_delay_the_exit(self):
        self.create_queue()
        for name in ("tidy", "decorated", "in_thread"):
            self.enqueue(name)
        worker = self.start("--grace", 0)
        self.events.wait("start", 3)
        self.stop(worker)
        self.events.wait("closed")
        self.assertEqual(len(self.events.find("tidied")), 2)
        self.assertEqual(self.broker.depth(self.queue), (3, 0))

    def test_a_job_that_is_interrupted_before_its_turn_on_the_loop_has_not_started(self) -> None:
        job = Mock(job_id=None, interruption="shutdown", _attempt=None)
        execution = Execution(job, Mock(at_most_once=False), Mock())
        self.assertEqual((asyncio.run(execution.run_async(Mock())), execution.started_at),
                         (RELEASED, None))

    @slow
    def test_a_worker_stops_although_its_event_loop_is_blocked(self):
        self.create_queue()
        self.enqueue("blocking", gate="never")
        worker = self.start("--grace", 0)
        self.events.wait("start")
        self.stop(worker)
        self.assertEqual(self.broker.depth(self.queue), (1, 0))

    @slow
    def test_a_worker_exits_if_a_handler_that_has_timed_out_blocks_its_event_loop(self):
        self.create_queue(retryLimit=0)
        self.enqueue("blocking", gate="never")
        self.assertEqual(self.start("--grace", 0.1, task={"timeout": 0.2}).wait(60), 1)
        self.assertEqual(self.errors(), ["the job timed out after 0.2 s"])

    def test_every_end_of_a_handler_affects_only_its_job(self):
        self.create_queue(retryLimit=1)
        self.enqueue("exits", nested=False)
        self.enqueue("exits", nested=True)
        self.enqueue("fails", depth=30)
        self.enqueue("grouped", permanent=True)
        self.enqueue("grouped", job_id="postponed", permanent=False)
        worker = self.start()
        eventually(lambda: len(self.errors()) == 4)
        self.stop(worker)
        self.events.wait("closed")

        self.assertEqual(sum(each.endswith("SystemExit: 3") for each in self.errors()), 2)
        self.assertEqual(len(self.events.find("start", task="grouped")), 2)
        self.assertIsNone(self.broker.job(self.queue, "postponed")["lastError"])
        [long] = [each for each in self.errors() if each.endswith("it failed")]
        self.assertRegex(long, r'^Traceback \(earlier calls omitted\):\n  File "')
        logs = [each for each in self.events.find("log") if "task fails" in each["text"]]
        self.assertEqual([(each["level"], each["error"]) for each in logs],
                         [("WARNING", "RuntimeError"), ("ERROR", "RuntimeError")])
        self.assertEqual([each["last"] for each in self.events.find("start", task="fails")],
                         [False, True])

    def test_other_queues_go_on_while_a_job_has_its_last_delivery(self):
        self.create_queue(maxDeliveries=2)
        self.enqueue("plain", n="last", gate="last")
        self.broker.call(f"pop/queue/{self.escaped_queue}?leaseSeconds=1")
        self.broker.configure(self.other, ordering="none")
        self.enqueue("plain", self.other, n="report", gate="never")
        self.start(other=True)
        self.events.wait_for_log("will run alone")
        self.events.wait("start", n="last")
        self.enqueue("plain", self.other, n="quick")
        self.events.wait("end", n="quick")

    def test_a_worker_drains_only_when_all_queues_are_empty_together(self):
        self.create_queue()
        self.enqueue("parent", gate="work")
        proxy = self.proxy()
        worker = self.start("--drain", via=proxy, other=True)
        eventually(lambda: len(proxy.bodies("pop")) >= 5)  # the other queue has been empty
        self.open("work")
        self.assertEqual(worker.wait(60), 0)
        self.events.wait("end", n="child")

    def test_a_worker_reports_its_health_while_a_handler_blocks(self):
        self.create_queue()
        self.enqueue("blocking", gate="work")
        port, file = self.enterContext(reserve_port()).getsockname()[1], self.folder / "alive"
        worker = self.start("--health-file", file, "--health-port", port,
                            "--health-host", "127.0.0.1")
        self.events.wait("start")
        file.unlink()
        eventually(file.exists)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/") as response:
            self.assertEqual(response.status, 200)
        self.open("work")
        self.stop(worker)
        self.assertFalse(file.exists())

    def test_an_error_in_one_of_the_loops_stops_the_worker_with_its_cause(self):
        proxy = self.proxy()
        proxy.inject("pop", [(200, {}, {"messages": [{}]})])
        self.assertEqual(self.start(via=proxy).wait(60), 1)
        self.events.wait("log", level="ERROR", error="KeyError")
