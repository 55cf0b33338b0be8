"""Slots that all queues of a worker share."""
from itertools import accumulate

from harness.scenario import Scenario, steps
from support.waiting import eventually


class Slots(Scenario):
    def fill(self, *sizes: int, **fields: object) -> list[str]:
        """Creates queues. The jobs of queue i are numbered from 1000 i."""
        queues = [f"{self.queue} {index}" for index in range(len(sizes))]
        for index, (queue, size) in enumerate(zip(queues, sizes)):
            self.broker.configure(queue, ordering="none", leaseTime=600)
            if numbers := range(1000 * index, 1000 * index + size):
                self.broker.enqueue(queue, steps(numbers, **fields))
        return queues

    def started(self) -> list[int]:
        return [n // 1000 for n in self.events.numbers("start")]

    def peak(self) -> int:
        changes = {"start": 1, "end": -1}
        return max(accumulate(changes.get(each["event"], 0) for each in self.events.all))

    def test_sixteen_queues_share_ten_slots_and_a_critical_backlog_goes_first(self) -> None:
        queues = self.fill(*[20] * 15, 200, gate="go")
        worker = self.driver(tasks=queues,
                             work={"slots": 10, "queueOrder": queues[::-1], "drain": True})
        self.events.wait("start", 10)
        worker.open("go")
        self.assertEqual(worker.exit_status(), 0)
        self.events.wait("end", 500)
        self.assertEqual((self.peak(), len(self.started())), (10, 500))
        self.assertEqual(set(self.started()[:190]), {15})  # the last ten may report late
        self.assertEqual({each["attempt"] for each in self.events.find("start")}, {1})

    def test_queues_take_turns_without_an_order(self) -> None:
        self.driver(tasks=self.fill(1000, 1000, 1000), work={"slots": 1})
        self.events.wait("end", 90)
        self.assertEqual(self.peak(), 1)
        self.assertEqual(sorted(self.started()[:90]), sorted([0, 1, 2] * 30))

    def test_a_free_slot_goes_to_the_queue_with_the_fewest_running_jobs(self) -> None:
        long, short = self.fill(10, 0, gate="never")
        self.broker.enqueue(short, steps(range(1000, 1100)))
        self.driver(tasks=[long, short], work={"slots": 4})
        self.events.wait("end", 30)
        self.assertLessEqual(self.started()[:30].count(0), 2)

    def test_an_idle_queue_reserves_no_slot_and_its_job_gets_the_next_one(self) -> None:
        for work in ({"slots": 2}, {"processes": 1}):
            with self.subTest(work):
                self.setUp()
                self.check_overtaking(work)

    def check_overtaking(self, work: dict[str, int]) -> None:
        critical, bulk = queues = self.fill(0, 0)
        [slots], proxy = work.values(), self.proxy()
        self.broker.call("push", {"items": [
            {"queue": bulk, "jobId": f"j{step['n']}", "payload": {"task": "step", "args": step}}
            for step in steps(range(1000, 1010), gate="never")]})
        self.driver(via=proxy, tasks=queues, work={**work, "queueOrder": queues})
        self.events.wait("start", slots)
        self.broker.enqueue(critical, steps([0]))
        eventually(lambda: proxy.bodies("ack") or proxy.bodies("lease"))  # it has found no slot
        eventually(lambda: self.broker.depth(critical) == (1, 0))
        self.driver().job("cancel", "j1000", queue=bulk)
        overtaking = self.events.wait("start", slots + 1)[slots]
        self.assertEqual((overtaking["n"], overtaking["attempt"]), (0, 1))

    def test_a_failure_hook_runs_beside_a_backlog_of_a_higher_rank(self) -> None:
        queues = self.fill(20, 0, gate="never")
        declared = {"mail": {"queue": queues[1], "handler": "step", "track": True,
                             "onFailure": True}}
        producer = self.driver(tasks=[], declare=declared)
        producer.send([{"task": "mail", "jobId": "j", "args": {"n": 1000}}])
        producer.job("cancel", "j", queue=queues[1])
        eventually(lambda: self.broker.depth(queues[1] + "$failures") == (1, 0))
        self.driver(tasks=queues[:1], declare=declared, work={"slots": 2, "queueOrder": queues})
        self.events.wait("hook", n=1000)

    def test_batches_and_ordered_or_limited_queues_share_slots_too(self) -> None:
        ordered, limited, batched = self.fill(0, 40, 40)
        self.broker.configure(ordered, ordering="partition")
        self.broker.configure(limited, ordering="none", maxRunning=1)
        self.broker.enqueue(ordered, steps(range(40)))
        batch = {"queue": batched, "handler": "batch", "batch": {"size": 7}}
        worker = self.driver(tasks=[ordered, limited], declare={"step": batch},
                             work={"slots": 2, "drain": True})
        self.assertEqual(worker.exit_status(), 0)
        ended = [each["n"] for each in self.events.wait("end", 120)]
        self.assertEqual((len(ended), [n for n in ended if n < 1000]), (120, list(range(40))))
        workers = self.broker.call(f"workers?queue={self.escaped_queue}%200")["workers"]
        self.assertEqual([(each["slots"], each["sharesSlots"]) for each in workers], [(2, True)])
