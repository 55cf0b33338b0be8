"""Failures of workers, brokers and the network. No job is lost, and only a kill repeats one."""
import itertools
from collections import Counter

from harness.proxy import LOSE
from harness.scenario import Scenario, steps
from support.runner import slow


class Failures(Scenario):
    def test_the_jobs_of_a_killed_worker_go_to_another(self):
        self.create_queue(leaseTime=1)
        self.broker.enqueue(self.queue, steps(range(20), gate="work"))
        killed = self.worker(5)
        held = [each["n"] for each in self.events.wait("start", 5)]
        killed.kill()
        self.create_queue()  # long leases for the next worker
        self.worker().open("work")
        self.events.wait("end", 20)
        self.wait_until_finished()
        self.assertCountEqual(self.events.numbers("end"), range(20))
        self.assertCountEqual([each["n"] for each in self.events.find("start")
                               if each["attempt"] > 1], held)

    def test_clients_move_to_the_next_broker_when_one_is_killed(self):
        self.create_queue()
        doomed = self.second_broker()
        worker = self.worker(5, urls=[doomed.url, self.broker.url])
        worker.send([{"args": step} for step in steps(range(50), gate="work")])
        self.events.wait("start", 5)
        doomed.kill()
        worker.open("work")
        worker.send([{"args": step} for step in steps(range(50, 100))])
        self.assert_each_ran_once(range(100))

    @slow
    def test_a_worker_and_its_acks_outlast_an_outage(self):
        self.create_queue()
        only = self.second_broker()
        self.broker.enqueue(self.queue, steps(range(5), gate="work"))
        worker = self.worker(via=only)
        self.events.wait("start", 5)
        only.kill()
        worker.open("work")
        worker.start_sending([{"args": step} for step in steps(range(5, 10))])
        self.events.wait("end", 5)
        self.events.wait_for_log("failed")
        only.start()
        self.events.wait("sent", 5)
        self.assert_each_ran_once(range(10))

    @slow
    def test_a_worker_outlasts_errors_that_are_not_temporary(self):
        self.create_queue()
        self.broker.enqueue(self.queue, steps([0]))
        proxy = self.proxy()
        proxy.inject("pop", [(500, {}, {"error": "pop failed", "code": "store_failed"})])
        self.worker(via=proxy)
        self.assert_each_ran_once([0])

    def test_lost_responses_repeat_no_job(self):
        self.create_queue(leaseTime=3)
        self.broker.enqueue(self.queue, steps(range(100)))
        proxy = self.proxy()
        proxy.inject("pop", [LOSE, None, LOSE])
        proxy.inject("ack", [LOSE, None, LOSE])
        self.worker(via=proxy)
        self.assert_each_ran_once(range(100))
        self.assertNotEqual(self.events.find("start", attempt=2), [])

    def test_a_rolling_restart_repeats_no_job_and_counts_no_delivery(self):
        # Each worker is stopped while it runs gated jobs, with more of them prefetched.
        self.create_queue()
        for wave in range(2):
            # Later waves cannot be enqueued earlier, because new jobs may overtake released ones.
            numbers = range(150 * wave, 150 * wave + 150)
            self.broker.enqueue(self.queue, steps(numbers[:80]))
            self.broker.enqueue(self.queue, steps(numbers[80:], gate=f"wave {wave}"))
            worker = self.worker(4)
            for earlier in range(wave):
                worker.open(f"wave {earlier}")
            self.events.until(
                lambda: sum(n in numbers[80:] for n in self.events.numbers("start")) == 4)
            worker.process.terminate()
            self.events.wait_for_log("stopping", wave + 1)
            worker.open(f"wave {wave}")
            self.assertEqual(worker.exit_status(), 0)
            self.assertEqual(self.broker.depth(self.queue)[1], 0)
        worker = self.worker(4)
        for wave in range(2):
            worker.open(f"wave {wave}")
        self.assert_each_ran_once(range(300))
        self.assertEqual({each["attempt"] for each in self.events.find("start")}, {1})

    @slow
    def test_a_job_that_crashes_workers_takes_no_other_job_along(self):
        self.create_queue(leaseTime=1, maxDeliveries=2)
        self.broker.enqueue(self.queue, [{"n": 0, "gate": "crash", "crash": True}])
        self.broker.enqueue(self.queue, steps([1, 2], gate="work"))
        worker = self.worker()
        self.events.wait("start", 3)
        worker.open("crash")
        self.assertEqual(worker.exit_status(), 70)

        worker = self.worker()
        worker.open("work")
        worker.open("crash")
        self.events.wait_for_log("will run alone")
        self.assertEqual(worker.exit_status(), 70)

        self.worker().open("work")
        self.wait_until_finished()
        self.assertCountEqual([each["n"] for each in self.events.wait("end", 2)], [1, 2])
        self.assertEqual([each["data"]["args"]["n"]
                          for each in self.broker.dead_letters(self.queue)], [0])


class Ordering(Scenario):
    def test_cumulative_partitions_run_in_parallel_and_each_in_sequence(self):
        self.check_order(ackMode="cumulative")

    @slow
    def test_individual_partitions_run_in_parallel_and_each_in_sequence(self):
        self.check_order(ackMode="individual")

    def check_order(self, **mode):
        self.create_queue(ordering="partition", retryLimit=2, **mode)
        special = {0: {"gate": "work"}, 5: {"failures": 1}, 9: {"permanent": True},
                   14: {"failures": 99}, 20: {"failures": 1}}
        partitions = "abcd"
        for partition in partitions:
            payloads = [{"n": n, **special.get(n, {})} for n in range(30)]
            self.broker.push(self.queue, payloads, partition)
        consumer = {"queue": self.queue, "backoffMs": [0, 0]}
        workers = [self.worker(2, tasks=[], consumers=[consumer]) for _ in range(2)]
        self.events.wait("start", 4, n=0)
        for worker in workers:
            worker.open("work")
        self.wait_until_finished()
        self.events.wait("end", 4, n=29)

        for partition in partitions:
            history = [(each["event"], each["n"]) for each in self.events.all
                       if each.get("partition") == partition]
            # A failed job starts again at once, and nothing starts before the previous job ends.
            expected = [(event, n) for n in range(30) for event in ("start", "end")
                        if event == "start" or n not in (9, 14)]
            self.assertEqual([event for event, _ in itertools.groupby(history)], expected)
            self.assertEqual(Counter(history)["start", 14], 3)
        self.assertCountEqual([each["data"]["n"] for each in self.broker.dead_letters(self.queue)],
                              [9, 14] * 4)
