"""Jobs that must start by a deadline."""
import time

from support.programs import HOUR
from support.scenario import Scenario, calls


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
