"""What becomes of the messages that a worker has fetched behind a slow one."""
from harness.scenario import steps
from harness.streams import MODES, StreamScenario
from support.waiting import eventually

SLOW = {"n": 0, "gate": "slow", "deaf": True, "takesMs": 1100}


class Cumulative(StreamScenario):
    mode = "cumulative"

    def start_slow_message(self, via=None, first=SLOW, **options):
        self.create_queue(**MODES[self.mode], **options)
        self.broker.push(self.queue, [first, *steps([1, 2, 3])], "p")
        worker = self.consume(via=via)
        self.events.wait("start")
        return worker

    def check_seek(self, first):
        proxy = self.proxy()
        worker = self.start_slow_message(proxy, first)
        worker.call(queueObject=self.queue, group="g", method="seekPartition", partition="p",
                    offset=1)
        self.events.wait("end", n=3)
        worker.open("slow")
        eventually(lambda: len(self.acks(proxy, "postponed")) == 3)
        self.events.wait("end", n=0)
        self.assertEqual(self.events.numbers("start"), [0, 1, 2, 3])

    def test_after_a_seek_they_run_only_once(self):
        self.check_seek(SLOW)

    def test_so_they_do_within_a_second_of_their_pop(self):
        self.check_seek({**SLOW, "takesMs": 0})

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
