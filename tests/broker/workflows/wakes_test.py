"""The statements that a workflow's wake takes, and what its shortcuts must not change."""
import json

from harness import HOUR, Case, Queue, shared_broker
from support.waiting import eventually

RECEIVE = [{"name": "r", "topics": ["t"], "timeoutMs": HOUR}]
EXTRA_READS = ("job_staged", "queues_encrypted", "segment_at")


def setUpModule():
    global broker
    broker = shared_broker(encrypts=True)


class WakeCase(Case):
    def setUp(self):
        self.queue = Queue(broker, retryDelay=0)

    def send(self, value):
        return broker.call("POST", f"{self.queue.job_path()}/start/t", {"value": value, "start": {"payload": "first"}})

    def resumed(self, payload="small"):
        """Returns the message of a job that has steps."""
        self.assertEqual(broker.step(self.queue.start(), "continue", value=payload)["status"], "suspended")
        return self.queue.take()


class Statements(WakeCase):
    def extra_reads(self, action):
        before = broker.statements()
        action()
        return {name: count for name, count in (broker.statements() - before).items() if name in EXTRA_READS}

    def test_a_message_takes_no_extra_read(self):
        def chat():
            self.assertEqual(self.send(1)[0], 200)
            held = self.queue.take()
            self.queue.listing()
            self.assertEqual(broker.step(held, "await", waits=RECEIVE)["steps"][0]["value"], 1)
            self.assertEqual(broker.step(held, "continue")["status"], "suspended")
            result = broker.step(self.queue.take(), "await", waits=RECEIVE, suspend=True)
            self.assertEqual(result["status"], "suspended")
            self.queue.signal("s")
            broker.post(self.queue.job_path() + "/messages/t", value=2)
            self.queue.job()

        broker.step(self.resumed(), "await", waits=RECEIVE, suspend=True)
        self.assertEqual(self.extra_reads(chat), {})

    def test_a_large_message_is_read_again_and_keeps_its_payload(self):
        held = self.resumed("x" * 5000)
        self.assertEqual(self.extra_reads(lambda: broker.wait(held, "nap")), {"segment_at": 1})
        self.queue.signal("nap")
        self.assertEqual(self.queue.take()["data"], "x" * 5000)


class Shortcuts(WakeCase):
    def test_a_kept_message_resumes_with_its_payload_and_stays_encrypted(self):
        self.queue.configure(encryptionEnabled=True)
        held = self.resumed("sesame")
        broker.step(held, "await", waits=RECEIVE, suspend=True)
        self.assertEqual(broker.sql("select encrypted and position('sesame' in payload) = 0 from queen.log_timers "
                                    f"where queue = '{self.queue.name}'"), "t")
        self.send(1)
        self.assert_has(self.queue.take(), id=held["id"], data="sesame")

    def test_a_kept_message_does_not_bring_a_deleted_job_back(self):
        for delete in Queue.purge, Queue.expire:
            self.setUp()
            held = self.resumed()
            broker.end_lease(held)  # a live lease keeps its message from retention
            delete(self.queue)
            self.assertEqual(broker.step(held, "await", waits=RECEIVE, suspend=True)["status"], "lost", delete)
            self.assertFalse(self.queue.timers())

    def test_a_start_call_follows_a_change_of_encryption_that_the_broker_has_not_seen(self):
        for encrypts in "t", "f", "t":
            broker.sql(f"update queen.queues set encryption_enabled = '{encrypts}' where id = {self.queue.id}")
            self.assertEqual(self.send(1)[0], 200)
            stored = broker.sql(f"select encrypted from queen.mailboxes where queue_id = {self.queue.id}")
            self.assertEqual(stored, encrypts)

    def test_no_request_reaches_the_previous_job_while_its_successor_is_staged(self):
        broker.ack(self.resumed(), "dlq")
        path = self.queue.job_path()
        requests = [("GET", path), ("GET", path + "?wait=true"), ("GET", path + "/steps"), ("GET", path + "/log"),
                    ("POST", path + "/signals/s", {"value": 1}), ("POST", path + "/messages/t", {"value": 1}),
                    ("POST", path + "/start/t", {"value": 1, "start": {"payload": 1}})]
        records = ("select count(*) from queen.job_steps s join queen.jobs j using (run_id) "
                   f"where j.queue_id = {self.queue.id}")
        with broker.session("select pg_advisory_lock(778120030, 0);"):  # the relay's lock
            broker.sql(f"select queen.enqueue_batch('{json.dumps([self.queue.item()])}')")
            for request in requests:
                self.assert_has(broker.call(*request)[1], error="Job not found: it is still staged")
            self.assertEqual(broker.sql(records), "0")
        eventually(lambda: broker.call("POST", path + "/signals/s", {"value": 1}) == (200, {"stored": True}))
