"""What becomes of the messages that a worker has fetched behind a slow one."""
from typing import Any

from harness.scenario import steps
from harness.streams import MODES, StreamScenario
from support.waiting import eventually

SLOW = {"n": 0, "gate": "slow", "deaf": True, "takesMs": 1100}
HELD = {"n": 0, "gate": "slow", "deaf": True}
HOUR = 3_600_000


class Checked(StreamScenario):
    def wait_until_checked(self, proxy: Any, partitions: int) -> None:
        """A check leaves out new leases, so the first ones may have only the tracked job's."""
        eventually(lambda: any(len(each.get("partitions", ())) == partitions
                               for each in proxy.bodies("lease")))

    def wait_for_check(self, proxy: Any) -> None:
        """The second request shows that the worker has the response to the first."""
        before = len(proxy.bodies("lease"))
        eventually(lambda: len(proxy.bodies("lease")) >= before + 2)

    def act(self, action: str) -> None:
        self.broker.call(f"resources/queues/{self.escaped_queue}/{action}", {})

    def hold_tracked_job(self) -> dict[str, Any]:
        """Returns a consumer whose job keeps the checks going, also when nothing waits."""
        self.broker.configure(self.output, ordering="none", leaseTime=600)
        self.broker.call("push", {"items": [
            {"queue": self.output, "jobId": "a", "payload": {"n": "tracked", "gate": "never"}}]})
        return {"queue": self.output}


class Cumulative(Checked):
    mode = "cumulative"

    def start_slow_message(self, via=None, **options):
        self.create_queue(**MODES[self.mode], **options)
        self.broker.push(self.queue, [SLOW, *steps([1, 2, 3])], "p")
        worker = self.consume(via=via)
        self.events.wait("start")
        return worker

    def hold_partitions(self, names: str) -> tuple[Any, Any]:
        """Their maximum age keeps the waiting messages from being popped again."""
        proxy = self.proxy()
        self.create_queue(**MODES[self.mode], maxWaitTimeSeconds=3600)
        for name in names:
            self.broker.push(self.queue, [HELD, *steps([1, 2, 3])], name)
        worker = self.worker(via=proxy, consumers=[{"queue": self.queue, "group": "g"},
                                                   self.hold_tracked_job()])
        self.events.wait("start", len(names), queue=self.queue)
        self.wait_until_checked(proxy, len(names))
        return proxy, worker

    def finish_held(self, proxy: Any, worker: Any) -> None:
        self.wait_for_check(proxy)
        worker.open("slow")
        eventually(lambda: len(self.acks(proxy, "postponed")) == 3)

    def started(self, partition: str) -> list[int]:
        return self.events.numbers("start", partition=partition)

    def test_after_a_seek_they_run_only_once(self):
        proxy, worker = self.hold_partitions("p")
        worker.call(queueObject=self.queue, group="g", method="seekPartition", partition="p",
                    offset=1)
        self.events.wait("end", n=3)
        self.finish_held(proxy, worker)
        self.assertEqual(self.started("p"), [0, 1, 2, 3])

    def test_a_seek_stops_only_its_own_partition(self) -> None:
        proxy, worker = self.hold_partitions("pq")
        worker.call(queueObject=self.queue, group="g", method="seekPartition", partition="p",
                    offset=4)
        self.finish_held(proxy, worker)
        self.wait_for_group()
        self.events.wait("end", n=3)
        self.assertEqual((self.started("p"), self.started("q")), ([0], [0, 1, 2, 3]))
        self.assertEqual(len(self.acks(proxy, "postponed")), 3)

    def test_after_a_purge_they_do_not_run(self) -> None:
        proxy, worker = self.hold_partitions("p")
        self.act("purge")
        self.finish_held(proxy, worker)
        self.assertEqual(self.started("p"), [0])

    def test_during_a_pause_they_wait_in_the_broker(self) -> None:
        proxy, worker = self.hold_partitions("p")
        self.act("pause")
        self.finish_held(proxy, worker)
        self.assertEqual(self.started("p"), [0])
        self.act("resume")
        self.events.wait("end", n=3)
        self.assertEqual([(each["n"], each["attempt"])
                          for each in self.events.find("start", partition="p")],
                         [(n, 1) for n in range(4)])

    def test_without_a_seek_they_are_popped_again_and_keep_their_order_and_attempts(self):
        proxy = self.proxy()
        self.start_slow_message(proxy).open("slow")
        self.events.wait("end", n=3)
        self.assertGreaterEqual(len(self.acks(proxy, "postponed")), 3)
        self.assertEqual([(each["n"], each["attempt"]) for each in self.events.find("start")],
                         [(n, 1) for n in range(4)])

    def released_with_a_maximum_age(self, seconds):
        proxy = self.proxy()
        self.start_slow_message(proxy, maxWaitTimeSeconds=seconds).open("slow")
        self.events.wait("end", n=3)
        self.assertEqual(self.events.numbers("start"), [0, 1, 2, 3])
        return len(self.acks(proxy, "postponed"))

    def test_within_an_hour_of_the_maximum_age_they_keep_their_lease(self):
        self.assertEqual(self.released_with_a_maximum_age(3600), 0)

    def test_a_distant_maximum_age_changes_nothing(self):
        self.assertGreaterEqual(self.released_with_a_maximum_age(7200), 3)

    def test_during_an_outage_they_still_run(self):
        proxy = self.proxy()
        worker = self.start_slow_message(proxy)
        proxy.is_down = True
        self.events.wait_for_log("a request to")
        worker.open("slow")
        self.events.wait("end", n=3)
        self.assertEqual(self.events.numbers("start"), [0, 1, 2, 3])


class Individual(Cumulative):
    mode = "individual"


class Unordered(Checked):
    def test_a_batch_leaves_out_the_messages_that_are_purged_while_it_fills(self) -> None:
        proxy = self.proxy()
        self.create_queue()
        self.broker.push(self.queue, steps([0, 1]))
        batched = {"queue": self.queue, "group": "g", "batch": {"size": 4, "waitMs": HOUR}}
        self.worker(via=proxy, consumers=[batched, self.hold_tracked_job()])
        self.wait_until_checked(proxy, 1)
        self.act("purge")
        self.wait_for_check(proxy)
        self.broker.push(self.queue, steps([2, 3]))
        self.assertEqual(self.events.wait("batch")[0]["ns"], [2, 3])

    def test_only_the_partitions_with_waiting_messages_are_checked(self) -> None:
        proxy = self.proxy()
        self.create_queue()
        self.broker.push(self.queue, [HELD] * 3)
        self.worker(via=proxy, consumers=[{"queue": self.queue}, self.hold_tracked_job()])
        self.events.wait("start", 4)
        self.wait_for_check(proxy)
        last = proxy.bodies("lease")[-1]
        self.assertEqual((len(last["leaseIds"]), last["partitions"]), (1, []))
