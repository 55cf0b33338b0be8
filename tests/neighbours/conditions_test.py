"""Puts a queue into each condition, and checks `queenctl why` and the metric."""
import json
import re
import subprocess
import unittest

from support.checked_broker import CheckedBroker
from support.waiting import eventually

OLD_KEY, NEW_KEY = "a" * 64, "b" * 64
NO_RELAY = "enqueue: {poll_interval: 0s}"


def setUpModule():
    global broker
    broker = CheckedBroker(f"""
encryption: {{key: {OLD_KEY}}}
{NO_RELAY}
maintenance: {{retention_interval: 200ms}}
""")


def partitions_of(queue):
    return f"select p.id from queen.log_partitions p join queen.queues q on q.id = p.queue_id where q.name = '{queue}'"


def damage(queue):
    broker.sql(f"update queen.log_segments set blob = 'damaged' where partition_id in ({partitions_of(queue)})")


class Conditions(unittest.TestCase):
    def reasons(self, queue, at=None):
        found = json.loads((at or broker).ctl("why", queue, "--json").stdout)["conditions"]
        self.assertEqual([each for each in found if each["needsAction"] and "since" not in each], [])
        return {each["reason"] for each in found}

    def expect(self, cases, at=None, labels=""):
        """Each case is a queue, a reason and a part of its explanation."""
        for queue, reason, words in cases:
            with self.subTest(reason):
                eventually(lambda queue=queue, reason=reason: reason in self.reasons(queue, at))
                self.assertRegex((at or broker).ctl("why", queue).stdout, f"(?m)^{reason} .*{words}")
        # These are not yet critical, because their work has only just become due.
        levels = dict.fromkeys(["no_consumer", "jobs_unread"], ',level="warning"')
        series = [f'queen_queue_condition{{queue="{queue}",reason="{reason}"{labels}{levels.get(reason, "")}}} 1'
                  for queue, reason, _ in cases]
        eventually(lambda: all(line in broker.http("GET", "/metrics/prometheus")[1] for line in series))

    def filled(self, count=1, **options):
        queue = broker.queue(**options)
        broker.push(queue, count)
        return queue

    def second_broker(self, config):
        other = CheckedBroker(f"{config}\n{NO_RELAY}", beside=broker)
        self.addCleanup(other.stop)
        return other

    def encrypted(self):
        """The queue is deleted with the test, because doctor reports on the whole database."""
        queue = self.filled(encryptionEnabled=True)
        self.addCleanup(broker.native, "DELETE", f"/resources/queues/{queue}")
        return queue

    def test_a_healthy_queue_has_none(self):
        queue = self.filled(2)
        broker.ack(broker.take(queue))
        self.assertEqual(self.reasons(queue), set())
        self.assertIn("consumers are polling", broker.ctl("why", queue).stdout)
        self.assertNotEqual(broker.ctl("why", "unknown").returncode, 0)

    def test_messages_that_wait(self):
        paused, leased, retried, ordered = self.filled(), self.filled(), self.filled(ordering="none"), self.filled()
        limited, scheduled, staged = self.filled(2, ordering="none", maxInFlight=1), broker.queue(), broker.queue()
        broker.native("POST", f"/resources/queues/{paused}/pause")
        broker.take(leased)
        broker.take(limited)
        for queue in retried, ordered:
            broker.ack(broker.take(queue), "failed", delayMs=600_000)
        broker.push(scheduled, delayMs=600_000)
        broker.sql(f"select queen.enqueue('{staged}', '1'); "
                   "update queen.log_staged set created_at = created_at - interval '1 minute'")
        self.expect([(paused, "paused", "Resume"), (self.filled(), "no_consumer", "no consumer"),
                     (leased, "leased", "working"), (retried, "backing_off", "retry"),
                     (ordered, "backing_off", "retry"), (limited, "in_flight_limit", "maxInFlight"),
                     (self.filled(delayedProcessing=600), "delayed", "delayedProcessing"),
                     (scheduled, "scheduled", "Timers"), (staged, "staged", "queen.enqueue")])
        self.assertEqual(self.reasons(retried), {"backing_off"})
        eventually(lambda: re.search(f'(?m)^queen_group_lag_seconds{{queue="{ordered}".* 0$',
                                     broker.http("GET", "/metrics/prometheus")[1]))

    def test_messages_that_are_rejected_or_lost(self):
        full, dead, corrupt = self.filled(maxPending=1), self.filled(), self.filled()
        dropped = self.filled(retryLimit=0, deadLetterQueue=False, dlqAfterMaxRetries=False)
        eventually(lambda: broker.call("POST", "/push", {"items": [{"queue": full, "payload": 1}]})[0] == 429)
        broker.ack(broker.take(dead), "dlq")
        broker.ack(broker.take(dropped), "failed")
        damage(corrupt)
        broker.call("GET", f"/pop/queue/{corrupt}")
        self.expect([(full, "rejected", "maxPending"), (dead, "dead_letters", "replayed"),
                     (dropped, "dropped", "given up"), (corrupt, "corrupt", "damaged"),
                     (self.filled(ttl=1), "expired", "expired")])
        eventually(lambda: re.search(f"maxPending queue=.{full}", broker.log()))

    def test_the_leases_of_one_group_do_not_hide_another(self):
        queue = self.filled(3)
        broker.take(queue, consumerGroup="stopped", subscriptionMode="all", autoAck="true")
        self.assertEqual(len(broker.pop(queue, consumerGroup="busy", subscriptionMode="all", batch=3, wait="true")), 3)

        def unread():
            broker.sql("delete from queen.queue_events where kind = 'polled' and queue_id = "
                       f"(select id from queen.queues where name = '{queue}')")
            conditions = broker.native("GET", f"/resources/queues/{queue}/conditions")["conditions"]
            return [each["group"] for each in conditions if each["reason"] == "no_consumer"]
        eventually(lambda: unread() == ["stopped"])

    def test_workers_that_renew_their_leases_are_consumers(self):
        queue = self.filled(2, ordering="none")
        message = broker.take(queue)
        polls = f"queen.queue_events where queue_id = (select id from queen.queues where name = '{queue}')"
        eventually(lambda: broker.sql(f"select count(*) from {polls}") != "0")
        broker.sql(f"delete from {polls}")
        self.assertIn("no_consumer", self.reasons(queue))
        eventually(lambda: broker.native("POST", f"/lease/{message['leaseId']}/extend")["success"] and
                   "no_consumer" not in self.reasons(queue))

    def test_jobs_that_fail_or_that_only_a_named_group_reads(self):
        failing, healthy, unread = (broker.queue(ordering="none") for _ in range(3))
        for queue, completed in (failing, 20), (healthy, 100):
            broker.push(queue, completed + 7)
            outcomes = [("completed", None)] * completed + [("failed", "Timeout")] * 5 + [("failed", "Refused")] * 2
            broker.native("POST", "/ack/batch", {"acknowledgments": [
                {**message, "status": status, "taskName": "mail", "errorType": kind, "error": "password"}
                for message, (status, kind) in zip(broker.pop(queue, wait="true"), outcomes, strict=True)]})
        broker.push(unread, jobId="j")
        broker.take(unread, consumerGroup="audit", subscriptionMode="all", autoAck="true")
        self.expect([(failing, "failing", "mail.*Timeout"), (unread, "jobs_unread", "consumerGroup")])
        metrics = broker.http("GET", "/metrics/prometheus")[1]
        self.assertIn(f'queen_task_failing{{queue="{failing}",task="mail",error_type="Timeout"}} 1', metrics)
        self.assertNotIn("password", metrics)
        self.assertNotIn("failing", self.reasons(healthy))
        broker.ack(broker.take(unread))
        self.assertNotIn("jobs_unread", self.reasons(unread))

    def test_a_frozen_tenant(self):
        queue = self.filled()
        broker.native("POST", "/resources/tenant/freeze")
        self.addCleanup(broker.native, "DELETE", "/resources/tenant/freeze")
        self.expect([(queue, "frozen", "Lift")])

    def test_a_retry_delay_is_not_lag(self):
        queue = self.filled()
        broker.ack(broker.take(queue, consumerGroup="patient", subscriptionMode="all"), "failed", delayMs=600_000)
        broker.sql("update queen.log_segments set created_at = created_at - interval '1 hour' "
                   f"where partition_id in ({partitions_of(queue)})")
        [group] = [each for each in broker.native("GET", "/consumer-groups") if each["queueName"] == queue]
        self.assertEqual((group["totalLag"], group["maxTimeLag"]), (1, 0))

    def test_a_fetch_reports_unreadable_messages(self):
        encrypted, corrupt = self.encrypted(), self.filled()
        damage(corrupt)
        rotated = self.second_broker(f"encryption: {{key: {NEW_KEY}}}")
        rotated.native("POST", "/fetch", {"entries": [{"queue": queue, "offset": 0} for queue in (encrypted, corrupt)]})
        self.expect([(encrypted, "undecryptable", "decryption_keys"), (corrupt, "corrupt", "damaged")], at=rotated)

    def test_a_lock_names_its_holder(self):
        queue, other = self.filled(), self.filled()
        with subprocess.Popen(broker.psql, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
            print("begin; select pg_backend_pid() from queen.log_partitions p join queen.queues q "
                  f"on q.id = p.queue_id where q.name = '{queue}' for update of p;", file=session.stdin, flush=True)
            self.expect([(queue, "locked", session.stdout.readline().strip())], labels=',level="warning"')
            self.assertNotIn("locked", self.reasons(other))

    def test_pop_maintenance(self):
        queue = self.filled()
        broker.native("POST", "/system/maintenance/pop", {"enabled": True})
        self.addCleanup(broker.native, "POST", "/system/maintenance/pop", {"enabled": False})
        self.expect([(queue, "maintenance", "maintenance is on")])

    def test_a_rate_limit(self):
        limiting = self.second_broker("extra_plugins: [{name: limits, path: limits.so, options: {rate: ['*=1']}}]\n"
                                      "candidates: {routes: [{queue: '*', source: limits}]}")
        queue = self.filled(500)
        eventually(lambda: not limiting.pop(queue, autoAck="true", batch=10) and
                   "throttled" in self.reasons(queue, limiting))
        self.expect([(queue, "throttled", "rate limit")])

    def test_a_missing_key_is_marked_logged_and_found_by_doctor(self):
        queue = self.encrypted()
        rotated = self.second_broker(f"encryption: {{key: {NEW_KEY}}}")
        self.assertEqual(rotated.http("GET", f"/api/v1/pop/queue/{queue}")[0], 503)
        self.expect([(queue, "undecryptable", "decryption_keys")], at=rotated)
        eventually(lambda: re.search(f"no configured key decrypts.*{queue}", rotated.log()))

        config = rotated.folder / "doctor.yaml"
        for keys, status, words in [("none", "error", "no configured key"), (OLD_KEY, "ok", "still needed")]:
            config.write_text(f'database: {{url: "{broker.conninfo}"}}\n'
                              f"encryption: {{key: {NEW_KEY}, decryption_keys: {keys}}}")
            finding = json.loads(broker.ctl("doctor", "--config", config, "--json").stdout)["encryption keys"]
            self.assertEqual(finding["status"], status)
            self.assertRegex(finding["detail"], f"{words}.* queue {queue}$")

    def test_stopped_workers_count_beside_a_named_group(self):
        queue = self.filled()
        audit = {"consumerGroup": "audit", "subscriptionMode": "all", "autoAck": "true"}
        broker.ack(broker.take(queue))
        broker.take(queue, **audit)
        for partition in "Default", "new":
            broker.push(queue, partition=partition)
            broker.take(queue, **audit)
        self.assertEqual(broker.pending(queue), 2)
        messages = broker.native("GET", f"/messages?queue={queue}")["messages"]
        self.assertEqual(sorted(each["status"] for each in messages), ["completed", "pending", "pending"])
        self.assertEqual(len(broker.native("GET", f"/messages?queue={queue}&status=pending")["messages"]), 2)
