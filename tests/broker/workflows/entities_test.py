"""Messages that start their job, and what passes from each job of an entity to the next."""
import itertools
from concurrent.futures import ThreadPoolExecutor

from harness import HOUR, Case, Queue, column, fence, shared_broker, unique
from support.waiting import eventually

numbers = itertools.count(1)


def setUpModule():
    global broker
    broker = shared_broker(encrypts=True)


class EntityCase(Case):
    def setUp(self):
        self.queue = Queue(broker, retryDelay=0)

    def call(self, message_id, topic="t", **start):
        return broker.call("POST", f"{self.queue.job_path()}/start/{topic}",
                           {"id": message_id, "value": message_id, "start": {"payload": message_id, **start}})

    def send(self, *arguments, **start):
        status, body = self.call(*arguments, **start)
        self.assertEqual(status, 200, body)
        return "started" if body["started"] else "stored" if body["stored"] else "known"

    def receive(self, held):
        waits = [{"name": str(next(numbers)), "topics": ["t"], "timeoutMs": 0}]
        return broker.step(held, "await", waits=waits)["steps"][0]["value"]

    def unread(self):
        return column(self.queue.listing()["messages"], "id")

    def settle(self):
        """Returns the state once no successor can be on its way."""
        eventually(lambda: broker.sql(f"select count(*) from queen.job_checks where queue_id = {self.queue.id}") == "0")
        return self.queue.state()

    def start_waiting(self):
        waits = [{"name": "r", "topics": ["t"], "timeoutMs": HOUR}]
        broker.step(self.queue.start(), "await", waits=waits, suspend=True)

    def take_at_the_wake(self):
        """Schema 12 gave a job its message when it woke, and such jobs may still be stored."""
        self.queue.await_state("waiting")
        broker.sql(f"update queen.jobs set last_waits = null where queue_id = {self.queue.id}; "
                   "select queen._finish_waits(run_id, array['r']) from queen.jobs "
                   f"where queue_id = {self.queue.id}")
        self.assertEqual(self.unread(), [])

    def strand(self):
        self.send("stray", "other")
        broker.ack(self.queue.take())

    def mailboxes(self):
        return int(broker.sql(f"select count(*) from queen.mailboxes where queue_id = {self.queue.id}"))


class Starts(EntityCase):
    def test_a_message_starts_a_job_only_if_none_is_unfinished(self):
        self.assertEqual(self.send("a", taskName="cart", priority=3, headers={"h": 1}), "started")
        self.assertEqual(self.send("b"), "stored")
        held = self.queue.take()
        self.assert_has(held, data="a", jobId="j", hasSteps=True, headers={"h": 1})
        self.assert_has(self.queue.job(), taskName="cart", priority=3, entity=True, unreadMessages=2, run=0)
        self.assertEqual([self.receive(held), self.receive(held)], ["a", "b"])
        broker.ack(held)
        self.assertEqual(self.settle(), "completed")
        self.assertEqual([self.send("a"), self.send("c"), self.send("b")], ["known", "started", "known"])
        again = self.queue.take()
        self.assertNotEqual(again["id"], held["id"])
        self.assertEqual((again["data"], self.receive(again), self.queue.job()["run"]), ("c", "c", 1))

    def test_it_wakes_a_job_that_waits_for_its_topic(self):
        self.start_waiting()
        self.assertEqual(self.send("a"), "stored")
        held = self.queue.take()
        self.assertEqual(self.queue.steps(), {})
        self.assertEqual(self.receive(held), "a")

    def test_concurrent_senders_start_one_job(self):
        for _ in range(5):
            self.setUp()
            with ThreadPoolExecutor(8) as pool:
                self.assertEqual(sorted(pool.map(self.send, "abcdefgh")), ["started"] + ["stored"] * 7)
            self.assertEqual(sorted(self.unread()), list("abcdefgh"))

    def test_a_missing_queue_is_created_without_ordering(self):
        self.queue = Queue(broker, unique())
        self.send("a")
        self.assertEqual(self.receive(self.queue.take()), "a")

    def test_invalid_calls_store_nothing(self):
        for start in {"delayMs": 1}, {"debounceKey": "k"}, {"transactionId": "$once:1"}, {"payload": "x" * 2**20}:
            self.assertEqual(self.call("a", **start)[0], 400, list(start))
        self.assertEqual(broker.status("GET", self.queue.job_path()), 404)
        self.queue = Queue(broker, ordering="partition", ackMode="individual")
        self.assertEqual((self.call("a")[0], self.mailboxes()), (409, 0))

    def test_an_earlier_job_without_a_start_call_passes_nothing_on(self):
        held = self.queue.start()
        broker.post(self.queue.job_path() + "/messages/t", id="a")
        broker.ack(held)
        self.assertEqual((self.send("a"), self.unread()), ("started", ["a"]))

    def test_the_call_is_encrypted_like_an_argument(self):
        self.queue.configure(encryptionEnabled=True)
        self.send("sesame")
        held = self.queue.take()
        self.send("sesame 2")
        self.assertEqual(broker.sql("select encrypted and position('sesame' in payload) = 0 from queen.mailboxes "
                                    f"where queue_id = {self.queue.id}"), "t")
        broker.ack(held)
        self.assertEqual(self.queue.take()["data"], "sesame 2")


class Succession(EntityCase):
    def test_the_latest_call_follows_a_job_during_which_a_message_has_arrived(self):
        self.send("a")
        held = self.queue.take()
        self.send("b")
        broker.ack(held)
        held = self.queue.take()
        self.assertEqual((held["data"], self.receive(held), self.receive(held)), ("b", "a", "b"))

    def test_a_job_that_has_read_a_message_is_followed_also_after_a_continuation(self):
        for each in "abc":
            self.send(each)
        broker.ack(self.queue.take())
        held = self.queue.take()
        self.receive(held)
        broker.step(held, "continue")
        broker.ack(self.queue.take())
        held = self.queue.take()
        self.receive(held)
        broker.ack(held)
        self.assertEqual(self.receive(self.queue.take()), "c")

    def test_a_plain_message_counts_as_an_arrival(self):
        self.send("a")
        held = self.queue.take()
        broker.post(self.queue.job_path() + "/messages/t", id="plain")
        broker.ack(held)
        self.queue.take()
        self.assertEqual(self.unread(), ["a", "plain"])

    def test_messages_that_no_job_reads_stay_listed_and_are_reported(self):
        self.strand()
        self.assertEqual((self.settle(), self.unread()), ("completed", ["stray"]))
        self.assertIn("job id j", self.queue.conditions()["messages_unread"]["message"])
        self.queue.push()
        self.assertEqual(self.unread(), ["stray"])
        self.assertNotIn("messages_unread", self.queue.reasons())

    def test_a_cancellation_ends_it_even_if_the_job_completes(self):
        self.send("a")
        held = self.queue.take()
        self.send("b")
        self.queue.cancel()
        broker.ack(held)
        self.assertEqual((self.settle(), self.unread()), ("completed", ["a", "b"]))
        self.assertEqual((self.send("c"), self.unread()), ("started", ["a", "b", "c"]))

    def test_a_cancellation_lists_a_message_that_no_await_has_taken(self):
        for is_received in False, True:
            self.setUp()
            self.start_waiting()
            self.send("a")
            held = self.queue.take()
            if is_received:
                self.receive(held)
            self.queue.cancel()
            self.assertEqual(self.unread(), [] if is_received else ["a"])

    def test_a_cancellation_lists_a_taken_message_that_no_worker_has_seen(self):
        for is_delivered in False, True:
            self.setUp()
            self.start_waiting()
            self.send("a")
            self.take_at_the_wake()
            if is_delivered:
                self.queue.take()
            self.queue.cancel()
            self.assertEqual(self.unread(), [] if is_delivered else ["a"])

    def test_a_cancellation_after_a_wake_does_not_list_a_message_that_the_handler_has_seen(self):
        waits = [{"name": name, "topics": [name]} for name in "tu"]
        self.send("a")
        held = self.queue.take()
        self.assertEqual(column(broker.step(held, "await", waits=waits)["steps"], "value"), ["a"])
        broker.step(held, "await", waits=waits[1:], suspend=True)
        self.send("b", "u")
        self.queue.await_state("waiting")
        self.queue.cancel()
        self.assertEqual(self.unread(), ["b"])

    def test_a_cancelled_holder_takes_no_message_from_its_successor(self):
        self.send("a")
        held = self.queue.take()
        self.queue.cancel()
        self.send("b")
        self.assertEqual(broker.step(held, "await", waits=[{"name": "r", "topics": ["t"]}])["status"], "cancelled")
        broker.ack(held, "postponed")
        self.assertEqual(self.receive(self.queue.take()), "a")

    def test_output_passes_on_in_a_new_run(self):
        for each in "ab":
            self.send(each)
            held = self.queue.take()
            broker.post("/output", items=[{**fence(held), "seq": 1, "values": [self.receive(held)]}])
            broker.ack(held)
        entries = broker.get(self.queue.job_path() + "/output")["entries"]
        self.assertEqual([(each["run"], each["value"]) for each in entries], [(0, None), (0, "a"), (1, None), (1, "b")])

    def test_output_stays_open_until_the_successor_starts(self):
        self.send("a")
        held = self.queue.take()
        self.send("b")
        with broker.session("begin; select pg_advisory_xact_lock(queen._lock_number('job_checks'));"):
            broker.ack(held)
            self.assertEqual(self.queue.state(), "completed")
            self.assertFalse(broker.get(self.queue.job_path() + "/output")["ended"])
        broker.ack(self.queue.take())
        self.assertEqual((self.settle(), self.unread()), ("completed", ["a", "b"]))
        self.assertTrue(broker.get(self.queue.job_path() + "/output")["ended"])


class Topics(EntityCase):
    """The job waits for the topic `t`, and a deploy may have changed that."""

    def setUp(self):
        super().setUp()
        self.start_waiting()

    def wait_again(self, *topics, **more):
        result = broker.step(self.queue.take(), "await", waits=[{"name": "r", "topics": topics}], **more)
        return column(result["steps"], "value") if result["status"] == "saved" else result["status"]

    def is_asleep(self):
        return broker.sql(f"select deliver_at > now() from queen.log_timers where queue = '{self.queue.name}'") == "t"

    def test_a_new_topic_is_not_overtaken(self):
        self.send("first", "new")
        self.send("second")
        self.assertEqual(self.wait_again("t", "new"), ["first"])

    def test_an_old_topic_stays(self):
        self.send("old")
        self.assertEqual(self.wait_again("renamed"), ["old"])

    def test_only_the_first_unread_message_of_a_topic_wakes_the_job(self):
        self.send("first", "stray")
        self.assertEqual(self.wait_again("t", suspend=True), "suspended")
        self.send("second", "stray")
        self.assertTrue(self.is_asleep())
        self.send("third")
        self.assertEqual(self.wait_again("t"), ["third"])

    def test_a_message_does_not_wake_a_job_that_only_sleeps(self):
        self.queue = Queue(broker)
        broker.wait(self.queue.start(), "nap", timeoutMs=HOUR)
        self.send("a")
        self.assertTrue(self.is_asleep())

    def test_the_timeout_of_a_receive_yields_to_a_message_of_a_new_topic(self):
        self.send("early", "new")
        self.assertEqual(self.wait_again("t", suspend=True), "suspended")
        self.queue.make_timers_due()
        self.assertEqual(self.wait_again("t", "new"), ["early"])

    def wake_before_a_deadline(self):
        """Returns a function that sends an await, and gives the names of the finished waits."""
        self.queue = Queue(broker)
        waits = {"r": {"name": "r", "topics": ["t"]}, "nap": {"name": "nap", "timeoutMs": HOUR}}
        broker.step(self.queue.start(), "await", waits=[*waits.values()], suspend=True)
        self.send("a")
        held = self.queue.take()
        broker.sql("update queen.job_steps s set deadline = now() from queen.jobs j where s.name = 'nap' "
                   f"and s.run_id = j.run_id and j.queue_id = {self.queue.id}")
        return lambda *names, **fields: [each["name"] for each in broker.step(
            held, "await", waits=[waits[name] for name in names], **fields)["steps"]]

    def test_a_receive_that_is_listed_one_request_late_still_beats_a_later_deadline(self):
        finished = self.wake_before_a_deadline()
        self.assertEqual([finished("nap"), finished("nap", "r")], [[], ["r"]])

    def test_a_receive_that_a_deploy_has_removed_holds_the_others_back_only_once(self):
        finished = self.wake_before_a_deadline()
        self.assertEqual([finished("nap"), finished("nap")], [[], ["nap"]])
        self.assertEqual(self.wake_before_a_deadline()("nap", suspend=True), ["nap"])

    def test_without_any_message_it_times_out_at_the_wake(self):
        self.queue.make_timers_due()
        self.queue.take()
        self.assertEqual(self.queue.steps(), {"r": ("timeout", None)})


class Deaths(EntityCase):
    def setUp(self):
        super().setUp()
        self.send("a")
        held = self.queue.take()
        self.receive(held)
        broker.ack(held, "dlq")

    def test_a_message_waits_for_the_retry(self):
        self.assertEqual((self.send("b"), self.settle()), ("stored", "dead"))
        self.assertIn("messages_unread", self.queue.reasons())
        broker.post(self.queue.job_path() + "/retry")
        self.assertEqual(self.receive(self.queue.take()), "b")
        self.assertNotIn("messages_unread", self.queue.reasons())

    def test_a_restart_keeps_unread_messages_and_ids(self):
        self.send("b")
        broker.post(self.queue.job_path() + "/retry", restart=True)
        self.assertEqual((self.queue.steps(), self.unread(), self.send("a")), ({}, ["b"], "known"))

    def test_a_cancelled_dead_job_is_replaced(self):
        self.send("b")
        self.queue.cancel()
        self.assertEqual((self.send("c"), self.unread()), ("started", ["b", "c"]))

    def test_a_dead_job_without_its_dead_letter_is_replaced(self):
        broker.sql(f"delete from queen.log_dlq where queue_id = {self.queue.id}")
        self.assertEqual(self.send("b"), "started")

    def test_a_replay_takes_the_messages_back_from_a_later_job(self):
        self.send("b")
        self.queue.push()
        broker.ack(self.queue.take())
        self.queue.replay()
        self.assertEqual((self.receive(self.queue.take()), self.send("a")), ("b", "known"))

    def test_the_condition_names_the_command_that_restarts_a_compensated_entity(self):
        self.send("b")
        self.assertNotIn("--restart", self.queue.conditions()["messages_unread"]["message"])
        self.queue = Queue(broker)
        notices = Queue(broker, broker.post(self.queue.path + "/notices")["queue"])
        self.send("a")
        broker.ack(self.queue.take(), "dlq")
        notice = notices.take()
        eventually(lambda: broker.step(notice, "hook", name="j", compensates=True)["status"] == "saved")
        broker.ack(notice)
        self.assertEqual(self.queue.job()["compensation"], "compensated")
        command = self.queue.conditions()["messages_unread"]["message"].split("`")[1].split()
        self.assertEqual(broker.ctl(*command[1:]).returncode, 0)
        self.assertEqual(self.receive(self.queue.take()), "a")


class Removal(EntityCase):
    def test_retention_keeps_a_job_with_unread_messages(self):
        self.strand()
        broker.forget(self.queue)
        self.assertEqual((self.queue.state(), self.unread()), ("completed", ["stray"]))
        self.assertEqual(column(broker.get(f"/jobs/{self.queue.name}")["jobs"], "jobId"), ["j"])

    def test_without_any_everything_expires_with_the_job(self):
        self.send("a")
        held = self.queue.take()
        self.receive(held)
        broker.ack(held)
        broker.forget(self.queue)
        self.assertEqual((self.mailboxes(), self.send("a"), self.queue.job()["run"]), (0, "started", 0))

    def test_a_purge_removes_the_messages_of_its_key(self):
        self.strand()
        broker.post(self.queue.path + "/purge-key", key="another")
        self.assertEqual(self.unread(), ["stray"])
        self.queue.purge()
        self.assertEqual(self.unread(), [])
        self.assertNotIn("messages_unread", self.queue.reasons())

    def wake(self):
        self.setUp()
        self.start_waiting()
        self.send("a")
        self.take_at_the_wake()

    def test_a_job_that_is_removed_after_it_has_woken_gives_its_message_back(self):
        for is_noticed in False, True:
            self.wake()
            self.assertEqual(self.queue.seek(toEnd=True)[0], 200)
            if is_noticed:
                broker.forget(self.queue)
            self.assertEqual((self.send("b"), self.unread()), ("started", ["a", "b"]))

    def test_a_purge_removes_the_message_that_has_woken_a_job(self):
        self.wake()
        self.queue.purge()
        self.assertEqual((self.send("b"), self.unread()), ("started", ["b"]))

    def test_the_deletion_of_the_job_or_the_queue_removes_them(self):
        self.strand()
        broker.post(f"/jobs/{self.queue.name}", action="delete", state="completed")
        self.assertEqual(self.mailboxes(), 0)
        self.strand()
        queue_id = broker.sql(f"select {self.queue.id}")
        broker.native("DELETE", self.queue.path)
        self.assertEqual(broker.sql(f"select count(*) from queen.mailboxes where queue_id = '{queue_id}'"), "0")
