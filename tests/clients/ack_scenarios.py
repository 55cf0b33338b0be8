"""When acks are sent, and what they say about a job's run."""
from typing import Any
from urllib.parse import parse_qs, urlsplit

from harness.programs import HOUR
from harness.proxy import Proxy
from harness.scenario import Scenario, calls, steps
from support.waiting import eventually


def acks_of(proxy: Proxy) -> list[dict[str, Any]]:
    return [ack for body in proxy.bodies("ack") for ack in body["acknowledgments"]]


class Acks(Scenario):
    def test_a_long_job_does_not_hold_back_the_acks_of_others(self) -> None:
        worker = self.worker(2, queues={self.queue: {"limit": {"running": 2}}})
        worker.send([{"args": {"n": 0, "gate": "go"}}, *calls(range(1, 20))])
        self.events.wait("end", 19)
        worker.open("go")
        self.assert_each_ran_once(range(20))

    def test_the_ack_of_a_consumer_has_a_duration_whatever_the_outcome(self) -> None:
        self.create_queue(retryDelay=0)
        self.broker.push(self.queue, steps([0], failures=1) + steps([1], permanent=True))
        proxy = self.proxy()
        self.worker(via=proxy, tasks=[], consumers=[{"queue": self.queue}])
        self.wait_until_finished()
        self.assertEqual([("durationMs" in ack, "started" in ack) for ack in acks_of(proxy)],
                         [(True, False)] * 3)

    def test_a_job_that_is_released_before_its_start_says_so(self) -> None:
        self.create_queue(ordering="partition", ackMode="individual")
        self.broker.enqueue(self.queue, steps([0, 1], postponeUntil="never", delayMs=HOUR))
        proxy = self.proxy()
        self.worker(via=proxy)
        eventually(lambda: len(acks_of(proxy)) == 2)
        self.assertEqual([("durationMs" in ack, ack.get("started")) for ack in acks_of(proxy)],
                         [(True, None), (False, False)])


class Gather(Scenario):
    def gather_of_pop(self, proxy: Proxy, **work: int) -> list[str] | None:
        self.worker(via=proxy, work=work)
        eventually(lambda: any("/pop/" in path for path in proxy.paths))
        pop = next(path for path in proxy.paths if "/pop/" in path)
        return parse_qs(urlsplit(pop).query).get("gather")

    def test_a_pop_has_the_option_unless_it_is_off(self) -> None:
        self.assertEqual(self.gather_of_pop(self.proxy()), ["25"])
        self.assertEqual(self.gather_of_pop(self.proxy(), gatherMs=1000), ["1000"])
        self.assertIsNone(self.gather_of_pop(self.proxy(), gatherMs=0))

    def test_a_busy_queue_acknowledges_the_neighbours_of_a_long_job(self) -> None:
        worker = self.worker(work={"gatherMs": 200})
        worker.send([{"args": {"n": 0, "gate": "go"}}])
        for n in range(1, 40):
            worker.send(calls([n]))
        eventually(lambda: max(self.broker.depth(self.queue)) == 1, costly=True)
        worker.open("go")
        self.assert_each_ran_once(range(40))
