"""A handle shows its job's arguments, and moves the job to another time."""
from harness.scenario import Scenario, calls
from support.waiting import eventually

HOUR = 3_600_000


class Handles(Scenario):
    settings = {"track": True}

    def test_the_status_has_the_arguments_on_request(self):
        for driver in self.driver(), self.driver(capture=True):
            driver.send(calls([7], jobId="j"))
            self.assertIsNone(driver.job("status", "j")["value"].get("args"))
            self.assertEqual(driver.job("status", "j", withArgs=True)["value"]["args"], {"n": 7})

    def test_a_moved_job_runs_once_and_without_its_hook(self):
        worker = self.worker(onFailure=True)
        worker.send(calls([0], jobId="j", delayMs=HOUR))
        before = worker.job("status", "j")["value"]["runAt"]
        after = worker.job("reschedule", "j", delayMs=2 * HOUR)["value"]["runAt"]
        self.assertGreater(after, before)
        worker.job("reschedule", "j", at="2020-01-01T00:00:00+02:00")
        self.assertNotIn("error", worker.job("result", "j"))
        self.assert_each_ran_once([0])
        self.assertEqual(self.events.find("hook"), [])

    def test_only_a_job_that_waits_for_a_time_can_move(self):
        for driver in self.driver(), self.driver(capture=True):
            driver.send([*calls([0], jobId="due"), *calls([1], jobId="later", delayMs=HOUR)])
            self.assertEqual(driver.job("reschedule", "due", delayMs=HOUR)["status"], 409)
            self.assertEqual(driver.job("reschedule", "later", delayMs=2400 * HOUR)["status"], 400)
            self.assertEqual(driver.job("reschedule", "later")["error"], "TypeError")
            self.assertEqual(driver.job("reschedule", "none", delayMs=0)["error"],
                             "JobNotFoundError")
            self.assertNotIn("error", driver.job("reschedule", "later", delayMs=2 * HOUR))

    def test_a_handler_that_is_cancelled_still_gets_the_result_that_it_waits_for(self):
        self.create_queue(leaseTime=2)
        producer = self.driver()
        producer.send([{"args": {"n": 0, "awaits": "payment", "result": 1}, "jobId": "order"},
                       {"args": {"n": 1, "gate": "paid"}, "jobId": "payment"}])
        worker = self.worker(2)
        self.events.wait("start", 2)
        producer.job("cancel", "order")
        self.events.wait_for_log("cancelled")
        worker.open("paid")
        self.events.wait("end", n=0)
        eventually(lambda: producer.state("order") == "completed")

    def test_a_handler_can_end_its_wait_for_a_job_that_needs_its_slot(self):
        self.create_queue(leaseTime=2)
        producer = self.driver()
        producer.send([{"args": {"n": 0, "awaits": "inner", "explicit": True}, "jobId": "outer"},
                       {"args": {"n": 1, "result": 7}, "jobId": "inner"}])
        self.worker(1)
        self.events.wait("start", n=0)
        producer.job("cancel", "outer")
        self.assertEqual(producer.job("result", "inner")["value"], 7)
        self.assertEqual(self.events.numbers("end"), [1])
        self.assertEqual(self.broker.dead_letters(self.queue), [])
