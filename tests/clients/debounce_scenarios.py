"""Debounce."""
from harness.programs import HOUR
from harness.scenario import Scenario
from support.waiting import eventually


def call(n, key=7, delayMs=HOUR, maxWaitMs=None, **args):
    longest = {"maxWaitMs": maxWaitMs} if maxWaitMs else {}
    return {"args": {"n": n, "result": n, **args},
            "debounce": {"key": key, "delayMs": delayMs, **longest}}


class Debouncing(Scenario):
    settings = {"track": True}

    def test_the_newest_call_wins_and_one_during_the_run_causes_another(self):
        self.create_queue()
        worker = self.worker()
        [first] = worker.send([call(1)])
        worker.send([call(2)])
        self.assertEqual((first["jobId"], worker.state("step:7")), ("step:7", "scheduled"))
        worker.send([call(3, delayMs=1, gate="work")], database=self.broker.database, commit=True)
        self.events.wait("start", n=3)
        worker.send([call(4, maxWaitMs=1)])
        worker.open("work")
        self.events.wait("end", n=4)
        self.assert_each_ran_once([3, 4])
        self.assertEqual(worker.job("result", "step:7")["value"], 4)

    def test_each_key_of_a_task_has_its_own_debounce_keys(self):
        self.create_queue()
        worker = self.worker()
        sent = [worker.send([{**call(n, delayMs=delay), "partition": key}])[0]
                for n, key, delay in [(0, "a", HOUR), (1, "b@c", 1), (2, "a", 1)]]
        self.assertEqual([each["jobId"] for each in sent], ["step:7@a", "step:7@b%40c", "step:7@a"])
        self.assertEqual([worker.job("result", each["jobId"])["value"] for each in sent], [2, 1, 2])

    def test_a_call_replaces_an_older_one_that_waits_for_a_retry(self):
        self.create_queue(retryDelay=HOUR)
        tasks = {name: {"queue": self.queue, "handler": "step", "track": name == "tracked"}
                 for name in ("tracked", "untracked")}
        worker = self.worker(declare=tasks)
        worker.send([{**call("old", delayMs=1, failures=1), "task": name} for name in tasks])
        self.events.wait("start", 2)
        eventually(lambda: self.broker.depth(self.queue) == (2, 0))
        worker.send([{**call(name, delayMs=1), "task": name} for name in tasks])
        self.assertCountEqual([each["n"] for each in self.events.wait("end", 2)], tasks)
        self.wait_until_finished()
        self.assertEqual(self.broker.dead_letters(self.queue), [])

    def test_the_test_mode_keeps_the_newest_call_of_each_task_and_key(self):
        other = {"other": {"queue": self.queue, "handler": "step", "track": True}}
        driver = self.driver(capture=True, declare=other)
        for each in (call(0, "a"), call(1, "b"), {**call(2, "a"), "task": "other"}, call(3, "a")):
            driver.send([each])
        driver.capture("run")
        self.assertEqual(driver.job("result", "step:a")["value"], 3)
        driver.send([call(4, "a")])
        driver.capture("run")
        self.assertEqual(self.events.numbers("end"), [1, 2, 3, 4])
        self.assertEqual([job["args"]["n"] for job in driver.capture("enqueued")["value"]],
                         [1, 2, 3, 4])

        invalid = [({**call(0), "id": "x"}, "cannot have an id"),
                   ({**call(0), "delayMs": 1}, "another delay"),
                   (call(0, "k" * 196), "200 bytes"), (call(0, delayMs=-1), "delay"),
                   ({**call(0), "debounce": {"delayMs": 1}}, "key"),
                   ({**call(0), "debounce": {"key": "a"}}, "delay")]
        for options, text in invalid:
            self.assertIn(text, driver.send([options])[0]["text"])
