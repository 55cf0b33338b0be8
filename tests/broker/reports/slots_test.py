"""The depth's slotsWanted, on which an autoscaler sizes the workers."""
from typing import Any

from clock import Clock
from harness import HOUR, Broker, Case, Queue
from support.waiting import eventually


def setUpModule() -> None:
    global broker
    broker = Broker()
    Clock(broker)  # no rate refills during a test


def filled(jobs: int, keys: int = 1, **options: Any) -> Queue:
    queue = Queue(broker, **options)
    broker.post("/push", items=[queue.item(None, partition=f"k{n % keys}") for n in range(jobs)])
    return queue


def wanted(queue: Queue) -> int:
    return broker.get(queue.path + "/depth", group="")["slotsWanted"]


class Slots(Case):
    def test_limits_and_order_bound_the_due_jobs(self) -> None:
        for slots, keys, options in (
                (300, 1, {}), (100, 1, {"maxRunning": 100}), (300, 1, {"maxRunning": 1000}), (6, 3, {"maxInFlight": 2}),
                (200, 1, {"rate": "200/s"}), (3, 1, {"rate": "3/s"}), (1, 1, {"rate": "10/h"}),
                (100, 1, {"rate": "6000/m", "rateWindow": "sliding"}), (20, 30, {"partitionRate": "40/m"}),
                (5, 3, {"maxInFlight": 2, "maxRunning": 5}), (7, 7, {"ordering": "partition"})):
            with self.subTest(options):
                queue = filled(300, keys, **options)
                self.assertEqual(wanted(queue), slots)
                self.assertTrue(queue.pop("k0", batch=2))
                self.assertEqual(wanted(queue), slots)

    def test_a_rate_needs_slots_for_the_usual_duration(self) -> None:
        queue = filled(300, rate="200/s")
        broker.ack(queue.take(), taskName="t", durationMs=251)
        eventually(lambda: broker.get("/tasks", queue=queue.name)["tasks"])
        self.assertEqual(wanted(queue), 51)

    def test_a_job_that_can_start_gets_a_slot_beside_long_ones(self) -> None:
        queue = filled(10, rate="1/h", rateBurst=4)
        queue.pop("k0", batch=3)
        self.assertEqual(wanted(queue), 4)

    def test_jobs_that_cannot_start_add_nothing(self) -> None:
        for hold, slots in (None, 9), ("partition", 6), ("queue", 1):
            queue = filled(10, 2)
            queue.push(delayMs=HOUR)
            broker.ack(queue.pop("k0", batch=2)[0], "postponed", delayMs=HOUR, hold=hold)
            self.assertEqual(wanted(queue), slots, hold)
        queue = filled(10, 2)
        queue.pop("k0", batch=1)
        broker.native("PUT", queue.path + "/holds/k1")
        self.assertEqual(wanted(queue), 5)
        broker.post(queue.path + "/pause")
        self.assertEqual(wanted(queue), 1)

    def test_pop_maintenance_leaves_the_running_jobs(self) -> None:
        queue = filled(10)
        queue.pop("k0", batch=2)
        broker.post("/system/maintenance/pop", enabled=True)
        self.addCleanup(broker.post, "/system/maintenance/pop", enabled=False)
        self.assertEqual(wanted(queue), 2)

    def test_a_hook_needs_a_slot_until_it_has_run(self) -> None:
        queue = Queue(broker)
        notices = Queue(broker, broker.post(queue.path + "/notices")["queue"])
        broker.ack(queue.start(), "dlq")
        eventually(lambda: wanted(queue) == 1)
        notice = notices.take()
        self.assertEqual(wanted(queue), 1)
        self.assertEqual(broker.get(queue.path + "/depth", group="audit")["slotsWanted"], 1, "only its message")
        broker.ack(notice)
        self.assertEqual(wanted(queue), 0)
