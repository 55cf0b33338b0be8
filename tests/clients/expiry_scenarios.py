"""Jobs that must start by a deadline."""
import itertools
import tempfile
import time

from harness.programs import HOUR, nap, step, wait
from harness.scenario import Scenario, calls
from support.runner import slow
from support.waiting import eventually


class Expiry(Scenario):
    def test_a_job_that_has_not_started_in_time_is_dead(self):
        self.create_queue(retryDelay=0)
        self.driver().send(calls(["time"], expiresAtMs=1) + calls(["duration"], expiresInMs=1)
                           + calls(["fresh"], expiresInMs=HOUR))
        self.worker()
        self.assert_each_ran_once(["fresh"])
        dead = self.broker.dead_letters(self.queue)
        self.assertCountEqual([(each["data"]["args"]["n"], each["errorType"]) for each in dead],
                              [("time", "Expired"), ("duration", "Expired")])

    def test_an_expiry_does_not_apply_to_a_retry(self):
        self.create_queue(retryDelay=0)
        self.broker.push(self.queue, [{"task": "step", "args": {"n": 0}, "expiresAt": 1}])
        [message] = self.broker.call(f"pop/queue/{self.escaped_queue}?wait=true")["messages"]
        self.broker.call("ack", {"status": "failed", **{
            name: message[name] for name in ("partitionId", "offset", "leaseId")}})
        self.worker()
        self.assert_each_ran_once([0])


class ExpiryAfterALostDelivery(Scenario):
    """Three jobs, one for each kind of deadline, were stored two hours ago and expired one ago."""

    def lose_first_deliveries(self, minutes_ago, **options):
        self.create_queue(**options)
        self.broker.push(self.queue, [
            {"task": "hourly", "args": {"n": 0}},
            {"task": "step", "args": {"n": 1}, "expiresAt": int(time.time() * 1000) - HOUR},
            {"task": "step", "args": {"n": 2}, "expiresInMs": HOUR}])
        pop = self.broker.call(f"pop/queue/{self.escaped_queue}?wait=true&batch=3")
        self.assertEqual(len(pop["messages"]), 3)
        where = f"where partition_id = '{pop['partitionId']}'"
        self.broker.sql(
            f"update queen.log_segments set created_at = now() - interval '2 h' {where};"
            f"update queen.log_runs set first_at = now() - interval '{minutes_ago} min' {where}")
        self.broker.call(f"lease/{pop['leaseId']}/messages", {"messages": [
            {"partitionId": each["partitionId"], "offset": each["offset"], "leaseMs": 0}
            for each in pop["messages"]]})
        self.worker(declare={"hourly": {"queue": self.queue, "handler": "step", "expiresMs": HOUR}})

    def assert_all_expired(self):
        self.wait_until_finished()
        self.assertEqual([each["errorType"] for each in self.broker.dead_letters(self.queue)],
                         ["Expired"] * 3)
        self.assertEqual(self.events.numbers("start"), [])

    def test_a_job_that_may_have_started_in_time_runs_again(self):
        self.lose_first_deliveries(minutes_ago=90)
        self.assert_each_ran_once([0, 1, 2])

    def test_a_job_that_was_first_delivered_too_late_is_dead(self):
        self.lose_first_deliveries(minutes_ago=30)
        self.assert_all_expired()

    def test_the_same_holds_in_an_ordered_queue(self):
        self.lose_first_deliveries(minutes_ago=30, ordering="partition", ackMode="individual")
        self.assert_all_expired()


class ExpiryAfterAStart(Scenario):
    def declare(self, **options: object) -> dict[str, object]:
        return {"hourly": {"queue": self.queue, "handler": "step", "expiresMs": HOUR, **options}}

    def push(self, *jobs: dict[str, object]) -> None:
        self.broker.push(self.queue, [{"task": "hourly", "args": args} for args in jobs])

    def pass_two_hours(self) -> None:
        """The jobs were first delivered at once."""
        ids = ", ".join({f"'{each['partitionId']}'" for each in self.broker.call(
            f"messages?queue={self.escaped_queue}")["messages"]})
        where = f"where partition_id in ({ids})"
        self.broker.sql(
            f"update queen.log_segments set created_at = now() - interval '2 h' {where};"
            f"update queen.log_runs set first_at = now() - interval '2 h' {where}")

    def expired(self) -> list[object]:
        self.wait_until_finished()
        dead = self.broker.dead_letters(self.queue)
        self.assertEqual({each["errorType"] for each in dead} - {"Expired"}, set())
        return [each["data"]["args"]["n"] for each in dead]

    def cut_off(self, work: dict[str, object], event: str = "start", **options: object) -> None:
        declare = self.declare(**options)
        worker = self.worker(1, {"graceMs": 0, **work}, declare=declare, **{"async": True})
        self.events.wait(event, **({"n": 0} if event == "start" else {}))
        worker.stop()
        self.pass_two_hours()
        self.worker(declare=declare).open("deploy")

    def test_a_job_that_a_deploy_cuts_off_runs_again_and_a_prefetched_one_expires(self) -> None:
        self.create_queue(ordering="partition", ackMode="individual", retryLimit=0)
        self.push({"n": 0, "gate": "deploy"}, {"n": 1})
        self.cut_off({"concurrency": 5})
        self.assertEqual(self.expired(), [1])
        self.events.wait("end", n=0)

    def test_a_deploy_uses_none_of_the_queues_deliveries(self) -> None:
        self.create_queue(maxDeliveries=1)
        self.push({"n": 0, "gate": "deploy"})
        self.cut_off({})
        self.assertEqual(self.expired(), [])
        self.assertEqual([each["attempt"] for each in self.events.wait("start", 2)], [1, 1])

    @slow
    def test_a_job_that_is_cut_off_in_a_child_process_runs_again(self) -> None:
        self.create_queue()
        self.push({"n": 0, "gate": "deploy"})
        self.cut_off({"processes": 1})
        self.assertEqual(self.expired(), [])

    def test_a_batch_that_a_deploy_cuts_off_runs_again(self) -> None:
        self.create_queue()
        self.push({"n": 0, "gate": "deploy"}, {"n": 1})
        self.cut_off({}, "batch", handler="batch", batch={"size": 2, "waitMs": HOUR})
        self.assertEqual(self.expired(), [])

    def test_the_parts_of_a_failed_batch_do_not_expire(self) -> None:
        self.create_queue()
        worker = self.worker(declare=self.declare(handler="batch", batch={"size": 2}))
        self.events.wait_for_log("consuming queue")
        for tries in itertools.count(1):  # a slow machine needs a later deadline
            deadline = time.time() + 2**tries / 4
            self.broker.push(self.queue, [
                {"task": "hourly", "args": {"n": (tries, n), **args}, "expiresAt": deadline * 1000}
                for n, args in enumerate([{"gate": "late", "permanent": True}, {}])])
            eventually(lambda: time.time() > deadline)
            if self.events.find("batch", ns=[[tries, 0], [tries, 1]]):
                break
        worker.open("late")
        self.events.wait("end", n=[tries, 1])

    def test_a_job_whose_emitted_messages_are_rejected_keeps_its_start(self) -> None:
        self.create_queue()
        self.push({"n": 0, "emits": [{"queue": self.queue + " out", "payload": 0}]})
        rejection = {"success": False, "reason": "conflict", "error": "try again"}
        (proxy := self.proxy()).inject("transaction", [(200, {}, rejection)])
        self.worker(via=proxy, declare=self.declare())
        acks = eventually(lambda: proxy.bodies("ack"))[0]["acknowledgments"]
        self.assertEqual([(each["status"], each["interrupted"], each["delayMs"]) for each in acks],
                         [("postponed", True, 5000)])

    def workflow(self) -> dict[str, object]:
        """Returns the settings of a worker."""
        return {"declare": self.declare(kind="workflow", handler="program"),
                "folder": self.enterContext(tempfile.TemporaryDirectory())}

    def assert_completed_in_one_attempt(self) -> None:
        eventually(lambda: self.broker.job(self.queue, "j")["finishedAt"])
        job = self.broker.job(self.queue, "j")
        self.assertEqual((job["state"], job["attempts"]), ("completed", 1))

    def test_a_signal_that_overtakes_a_suspension_costs_no_delivery(self) -> None:
        def signal_first(body: bytes) -> None:
            if b'"suspend":true' in body:
                self.broker.call(f"jobs/{self.escaped_queue}/j/signals/go", {"value": None})

        self.create_queue()
        (proxy := self.proxy()).inject("steps", itertools.repeat(signal_first))
        worker = self.worker(via=proxy, **self.workflow())
        worker.send([{"task": "hourly", "jobId": "j", "args": {"program": [wait("go")]}}])
        self.assert_completed_in_one_attempt()

    def test_a_deploy_costs_a_job_with_a_saved_step_no_delivery(self) -> None:
        self.create_queue()
        settings = self.workflow()
        worker = self.worker(1, {"graceMs": 0}, **settings)
        program = [step("saved"), step("cut off", "halt")]
        worker.send([{"task": "hourly", "jobId": "j", "args": {"program": program}}])
        self.events.wait("ran", name="cut off")
        worker.stop()
        self.pass_two_hours()
        self.worker(**settings)
        self.assert_completed_in_one_attempt()

    @slow
    def test_a_workflow_that_begins_with_a_sleep_does_not_expire(self) -> None:
        self.create_queue()
        settings = self.workflow()
        worker = self.worker(**settings)
        worker.send([{"task": "hourly", "jobId": "j", "args": {"program": [nap()]}}])
        eventually(lambda: self.broker.job(self.queue, "j").get("suspended"))
        worker.stop()
        self.driver().job("signal", "j", queue=self.queue, args=["nap", None])
        eventually(lambda: self.broker.depth(self.queue) == (1, 0))
        self.pass_two_hours()
        self.worker(**settings)
        self.assertEqual(self.expired(), [])

    def test_a_job_that_postpones_itself_still_expires(self) -> None:
        self.create_queue()
        self.push({"n": 0, "postponeUntil": "never"})
        self.worker(declare=self.declare())
        self.events.wait("start")
        self.pass_two_hours()
        self.assertEqual(self.expired(), [0])
