"""Scenarios that wait for one of the libraries' long intervals."""
from harness.scenario import Scenario, steps
from support.runner import slow
from support.waiting import eventually


@slow
class Slow(Scenario):
    def test_a_worker_notices_that_its_queue_has_become_ordered(self):
        self.create_queue()
        proxy = self.proxy()
        worker = self.worker(via=proxy)
        self.events.wait_for_log("consuming")
        self.create_queue(ordering="partition", ackMode="cumulative")
        self.events.wait_for_log("has become ordered")
        self.broker.enqueue(self.queue, steps([0], gate="work") + steps([1]))
        self.events.wait("start")
        pops = len(proxy.bodies("pop"))
        eventually(lambda: len(proxy.bodies("pop")) > pops)
        worker.open("work")
        self.assertEqual([each["n"] for each in self.events.wait("end", 2)], [0, 1])

    def test_a_worker_stops_during_an_outage(self):
        self.create_queue()
        only = self.second_broker()
        self.broker.enqueue(self.queue, steps([0], gate="work"))
        worker = self.worker(via=only)
        self.events.wait("start")
        only.kill()
        worker.open("work")
        self.events.wait("end")
        worker.stop()
        self.events.wait_for_log("were not acknowledged")
        self.assertEqual(self.broker.depth(self.queue), (0, 1))
