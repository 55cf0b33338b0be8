"""A dead job that was cancelled runs again only through its own retry."""
from concurrent.futures import ThreadPoolExecutor
from uuid import uuid4

from harness import Case, Queue, column, commit, fence, shared_broker, unique
from support.waiting import eventually

START = {"timestamp": "2000-01-01T00:00:00Z"}


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def dead(**options: object) -> Queue:
    queue = Queue(broker, **options)
    broker.ack(queue.start(), "dlq")
    return queue


def is_revived(queue: Queue) -> bool:
    """Tries every bulk retry and replay, and a seek."""
    replayed = queue.replay()["replayed"] + queue.replay(toGroup=False)["replayed"]
    replayed += broker.post(f"/jobs/{queue.name}", action="retry", state="dead")["changed"]
    for letter in queue.dead_letters():
        replayed += broker.status("POST", f"/dlq/{letter['id']}/replay", queue=unique()) != 409
        replayed += broker.status("POST", f"/messages/{letter['partitionId']}/{letter['transactionId']}/retry") != 409
    queue.seek(**START)
    return bool(replayed or queue.pop())


def retry(queue: Queue, job: str = "j", **options: object) -> None:
    broker.post(queue.job_path(job) + "/retry", **options)


class Cancelled(Case):
    def test_it_stays_dead_in_every_mode_and_a_bulk_retry_says_why(self) -> None:
        for options in {}, {"ordering": "partition", "ackMode": "individual"}, {"keyed": True}:
            self.assertTrue(is_revived(dead(**options)))
            queue = dead(**options)
            self.assert_has(queue.job(), staysDead=False)
            self.assert_has(queue.cancel(), state="dead", staysDead=True)
            self.assertFalse(is_revived(queue))
            self.assertEqual(queue.state(), "dead")
            [reason] = column(queue.replay()["skipped"], "reason")
            self.assertRegex(reason, 'job "j" was cancelled.* retry this one job')
            self.assertIn("only a retry of this one job", broker.ctl("jobs", "show", queue.name, "j").stdout)

    def test_the_other_jobs_of_a_bulk_retry_run(self) -> None:
        queue = Queue(broker)
        for job in "abc":
            broker.ack(queue.start(job), "dlq")
        queue.cancel("b")
        self.assertEqual(queue.replay()["replayed"], 2)
        self.assertEqual(column(queue.pop(batch=9), "jobId"), ["a", "c"])

    def test_it_gets_no_second_notice(self) -> None:
        queue = Queue(broker)
        notices = Queue(broker, broker.post(queue.path + "/notices")["queue"])
        broker.ack(queue.start(), "dlq")
        broker.ack(notices.take())
        queue.cancel()
        broker.ack(queue.start("later"), "dlq")
        self.assertEqual(notices.take()["data"]["jobId"], "later")

    def test_its_own_retry_runs_it_and_clears_the_mark(self) -> None:
        for options in {}, {"force": True}, {"restart": True}:
            queue = dead()
            queue.cancel()
            retry(queue, **options)
            broker.ack(queue.take(), "dlq")
            self.assert_has(queue.job(), staysDead=False)
            self.assertEqual(queue.replay()["replayed"], 1)

    def test_its_own_retry_after_a_seek_runs_it_once(self) -> None:
        for has_popped in False, True:
            queue = dead()
            queue.cancel()
            queue.seek(**START)
            if has_popped:
                self.assertEqual(queue.pop(), [])
            retry(queue)
            self.assertEqual(column(queue.pop(batch=9), "jobId"), ["j"])

    def test_a_rejected_retry_keeps_the_mark(self) -> None:
        queue = dead()
        queue.cancel()
        self.assertEqual(broker.status("POST", queue.job_path() + "/retry", forget=["unknown"]), 400)
        self.assertFalse(is_revived(queue))

    def test_a_new_job_with_its_id_runs_alone(self) -> None:
        queue = dead()
        queue.cancel()
        broker.ack(queue.start())
        self.assertEqual(queue.replay()["replayed"], 0)
        queue.seek(**START)
        self.assertEqual(column(queue.pop(batch=9), "offset"), [1])

    def test_a_seek_skips_it_without_its_dead_letter_or_its_row(self) -> None:
        for remove in (lambda queue: broker.post("/dlq/delete", queue=queue.name),
                       lambda queue: broker.post(f"/jobs/{queue.name}", action="delete", state="dead")):
            queue = dead()
            queue.cancel()
            remove(queue)
            broker.forget(queue)
            self.assertFalse(is_revived(queue))

    def test_the_dead_letter_stays_if_a_seek_has_revived_the_job_first(self) -> None:
        queue = dead()
        queue.seek(**START)
        self.assertEqual(queue.cancel()["state"], "cancelled")
        self.assertFalse(is_revived(queue))

    def test_a_named_group_still_gets_its_own_copy_again(self) -> None:
        queue = dead()
        broker.post("/ack", **fence(queue.take(consumerGroup="audit")), status="dlq", consumerGroup="audit")
        queue.cancel()
        self.assertEqual(queue.replay()["replayed"], 1)
        self.assertEqual([len(queue.pop(consumerGroup="audit")), len(queue.pop())], [1, 0])

    def test_a_bulk_cancellation_includes_dead_jobs_only_by_their_state(self) -> None:
        for selection, changed in ({}, 0), ({"state": "dead"}, 1):
            queue = dead()
            self.assertEqual(broker.post(f"/jobs/{queue.name}", action="cancel", **selection)["changed"], changed)
            self.assertEqual(is_revived(queue), not changed)

    def test_a_cancellation_waits_for_a_replay_that_has_begun(self) -> None:
        queue = dead()
        with ThreadPoolExecutor() as threads:
            # The replay has checked the job by the time that it needs the partition.
            with broker.session(f"begin; select 1 from queen.log_partitions where queue_id = {queue.id} "
                                "for no key update;") as session:
                replay = threads.submit(queue.replay)
                eventually(broker.is_any_statement_blocked)
                cancel = threads.submit(queue.cancel)
                blocked = "select count(*) from pg_locks where not granted"
                eventually(lambda: cancel.done() or broker.sql(blocked) == "2")
                commit(session)
            self.assertEqual((replay.result()["replayed"], cancel.result()["state"]), (1, "cancelled"))
        self.assertEqual(queue.pop(), [])


class Children(Case):
    def family(self, is_owned: bool) -> tuple[Queue, Queue]:
        """The job `j` has died of the error of its child `c`, and is cancelled."""
        orders, payments = Queue(broker), Queue(broker)
        message = orders.start()
        broker.post("/steps/children", **fence(message), name="card", list=str(uuid4()), last=True, first=0,
                    cancelOnTimeout=is_owned, owned=is_owned, items=[payments.item("c")])
        broker.step(message, "await", waits=[{"name": "card", "join": True}], suspend=True)
        broker.ack(payments.take(), "dlq")
        broker.step(message := orders.take(), "fail", name="card")
        broker.ack(message, "dlq", error="declined")
        orders.cancel()
        return orders, payments

    def test_bulk_retries_and_seeks_skip_them_until_the_parent_is_retried(self) -> None:
        for is_owned in False, True:
            orders, payments = self.family(is_owned)
            self.assert_has(payments.job("c"), staysDead=True)
            self.assertIn("was cancelled", payments.replay()["skipped"][0]["reason"])
            self.assertFalse(is_revived(payments))
            retry(orders)
            self.assertEqual(payments.replay()["replayed"], 1)

    def test_the_retry_of_the_parent_includes_them_on_request(self) -> None:
        for is_owned in False, True:
            orders, payments = self.family(is_owned)
            retry(orders, children=True)
            self.assertEqual(payments.take()["jobId"], "c")

    def test_the_retry_of_a_child_runs_it_once(self) -> None:
        orders, payments = self.family(False)
        retry(payments, "c")
        broker.ack(payments.take(), "dlq")
        self.assertEqual([payments.replay()["replayed"], orders.replay()["replayed"]], [0, 0])
