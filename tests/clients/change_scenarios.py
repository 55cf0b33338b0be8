"""Tasks whose name, queue or arguments change while their jobs wait."""
import psycopg

from harness.scenario import Scenario
from support.waiting import eventually


class Changes(Scenario):
    def push(self, task, queue=None, **args):
        self.broker.push(queue or self.queue, [{"task": task, "args": args}])

    def start(self, handler="step", queue=None, via=None, **options):
        return self.worker(tasks=[], via=via, declare={
            "new": {"queue": queue or self.queue, "handler": handler, **options}})

    def acks(self, proxy, count=1):
        def sent():
            return [ack for body in proxy.bodies("ack") for ack in body["acknowledgments"]]

        eventually(lambda: len(sent()) >= count)
        return sent()

    def test_a_job_runs_under_an_alias_and_is_reported_under_the_current_name(self):
        self.create_queue()
        self.push("old", n=1)
        self.push("old", n=2, permanent=True)
        proxy = self.proxy()
        self.start(aliases=["older", "old"], onFailure=True, via=proxy)
        self.events.wait("end", n=1)
        self.events.wait("hook", n=2, task="new")
        self.assertEqual([ack["taskName"] for ack in self.acks(proxy, 2)[:2]], ["new", "new"])

    def test_a_task_runs_from_the_queues_that_it_has_left_and_from_no_other(self):
        current, unrelated = self.queue + " current", self.queue + " unrelated"
        self.create_queue()
        self.push("new", n="waiting")
        worker = self.worker(tasks=[unrelated], declare={
            "new": {"queue": current, "handler": "step", "formerQueues": [self.queue]}})
        worker.send([{"task": "new", "args": {"n": "fresh"}}])
        self.assertEqual({each["n"]: each["queue"] for each in self.events.wait("start", 2)},
                         {"waiting": self.queue, "fresh": current})
        self.push("new", unrelated, n="stray")
        self.events.wait_for_log("unknown task new")
        self.assertEqual(self.events.find("start", n="stray"), [])

    def test_the_job_of_an_unknown_task_is_postponed_for_its_age_and_names_the_task(self):
        self.create_queue()
        with psycopg.connect(**self.broker.database, autocommit=True) as database:
            for task, age in (("old", "1 day"), ("recent", "1 minute"), ("fresh", "0")):
                self.broker.push(self.queue, [{"task": task, "args": {}}], partition=task)
                database.execute("""
                    UPDATE queen.log_segments SET created_at = created_at - %s::interval
                    WHERE partition_id = (
                        SELECT p.id FROM queen.log_partitions p JOIN queen.queues q
                        ON q.id = p.queue_id WHERE q.name = %s AND p.name = %s)""",
                                 [age, self.queue, task])
        proxy = self.proxy()
        self.start(via=proxy)
        acks = {ack["taskName"]: ack for ack in self.acks(proxy, 3)[:3]}
        self.assertEqual({(ack["status"], ack["errorType"]) for ack in acks.values()},
                         {("postponed", "UnknownTask")})
        self.assertEqual(acks["old"]["delayMs"], 300_000)
        self.assertLessEqual(60_000, acks["recent"]["delayMs"])
        self.assertTrue(5000 <= acks["fresh"]["delayMs"] < acks["recent"]["delayMs"])
        eventually(lambda: any(
            each["reason"] == "unknown_task" for each in self.broker.call(
                f"resources/queues/{self.escaped_queue}/conditions")["conditions"]))

    def test_a_missing_unknown_or_invalid_argument_is_retried(self):
        self.create_queue()
        self.push("new", n="missing")
        self.push("new", n="unknown", due="2027-01-31", colour="red")
        self.push("new", n="invalid", due="soon")
        self.push("new", n="valid", due="2027-01-31")
        self.start("typed", retries=2, backoffMs=[0, 0], retryOn=["Flaky"])
        self.assert_each_ran_once(["valid"])
        dead = {each["data"]["args"]["n"]: each for each in self.broker.dead_letters(self.queue)}
        self.assertEqual({n: each["retryCount"] for n, each in dead.items()},
                         {"missing": 2, "unknown": 2, "invalid": 2})
        for n, field in (("missing", "due"), ("unknown", "colour"), ("invalid", "due")):
            self.assertRegex(dead[n]["errorMessage"], rf"\b{field}\b")
        self.assertNotIn("soon", dead["invalid"]["errorMessage"])
