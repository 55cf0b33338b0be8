"""Children that their parent has given up, through seeks, repairs and retention."""
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from uuid import uuid4

from harness import Case, Queue, column, commit, fence, shared_broker, unique
from support.waiting import eventually

JOIN = {"name": "card", "join": True}
START = {"timestamp": "2000-01-01T00:00:00Z"}


def setUpModule() -> None:
    global broker
    broker = shared_broker()


class Family:
    """The job `j` of `orders` has invoked the job `c` of `payments`, and is suspended."""

    def __init__(self, owned: bool = True) -> None:
        self.orders, self.payments = Queue(broker), Queue(broker)
        self.notices = Queue(broker, broker.post(self.orders.path + "/notices")["queue"])
        message = self.orders.start()
        broker.post("/steps/children", **fence(message), name="card", list=str(uuid4()), last=True, first=0,
                    cancelOnTimeout=True, owned=owned, items=[self.payments.item("c")])
        assert broker.step(message, "await", waits=[JOIN], suspend=True)["status"] == "suspended"

    def decline(self) -> Any:
        """Returns the parent's next delivery."""
        broker.ack(self.payments.take(), "dlq")
        return self.orders.take()

    def die_of_child(self, message: Any) -> None:
        broker.step(message, "fail", name="card")
        broker.ack(message, "dlq", error="declined")

    def compensate(self) -> None:
        notice = self.notices.take()
        eventually(lambda: broker.step(notice, "hook", name="j", compensates=True)["status"] == "saved")
        broker.ack(notice)

    def retry(self, **options: object) -> None:
        broker.post(self.orders.job_path() + "/retry", **options)

    def is_revived(self) -> bool:
        """Tries every bulk retry and replay, and a seek."""
        payments = self.payments
        replayed = payments.replay()["replayed"] + payments.replay(toGroup=False)["replayed"]
        replayed += broker.post(f"/jobs/{payments.name}", action="retry", state="dead")["changed"]
        for letter in payments.dead_letters():
            replayed += broker.status("POST", f"/dlq/{letter['id']}/replay", queue=unique()) != 409
        payments.seek(**START)
        return bool(replayed or payments.pop())


class GivenUp(Case):
    def test_a_child_is_given_up_before_its_parent_sees_the_error(self) -> None:
        family = Family()
        message = family.decline()
        self.assertFalse(family.is_revived())
        broker.ack(message)
        broker.forget(family.orders)
        self.assertEqual(broker.status("GET", family.orders.job_path()), 404)
        self.assertFalse(family.is_revived())
        [reason] = column(family.payments.replay()["skipped"], "reason")
        self.assertIn(f'its parent "j" in queue "{family.orders.name}"', reason)
        self.assertNotIn("restart", reason)
        self.assert_has(family.payments.job("c"), compensation=None,
                        givenUpBy={"queue": family.orders.name, "jobId": "j"})

    def test_force_runs_it_once(self) -> None:
        for status in ("completed", "dlq"):
            family = Family()
            broker.ack(family.decline())
            broker.post(family.payments.job_path("c") + "/retry", force=True)
            broker.ack(family.payments.take(), status)
            self.assertFalse(family.is_revived())

    def test_a_child_that_is_not_owned_can_be_revived(self) -> None:
        family = Family(owned=False)
        broker.ack(family.decline())
        self.assertTrue(family.is_revived())

    def test_a_parent_that_has_died_of_the_error_is_retried_in_bulk_after_its_child(self) -> None:
        family = Family()
        family.die_of_child(family.decline())
        with broker.session("begin; select pg_advisory_xact_lock(queen._lock_number('job_checks'));"):
            [skipped] = family.orders.replay()["skipped"]
            self.assertIn("died of a child", skipped["reason"])
            self.assertEqual([each.replay()["replayed"] for each in (family.payments, family.orders)], [1, 1])
        broker.ack(family.payments.take())
        [entry] = broker.step(family.orders.take(), "await", waits=[JOIN])["steps"]
        self.assertEqual(entry["value"]["completed"], 1)

    def test_every_dead_letter_of_a_child_that_has_died_twice_stays(self) -> None:
        for is_replayed in (False, True):
            family = Family()
            with broker.session("begin; select pg_advisory_xact_lock(queen._lock_number('job_checks'));"):
                broker.ack(family.payments.take(), "dlq")
                family.payments.seek(**START)
                # The second death deletes the first dead letter unless that is locked.
                with broker.session("begin; select count(*) from (select from queen.log_dlq for update) l;"):
                    broker.ack(family.payments.take(), "dlq")
                if is_replayed:  # the other one stays at the old message
                    broker.post(family.payments.job_path("c") + "/retry")
                    broker.ack(family.payments.take(), "dlq")
            broker.ack(family.orders.take())
            self.assertFalse(family.is_revived())
            self.assertEqual(len(family.payments.dead_letters()), 2)

    def test_a_seek_does_not_deliver_a_child_that_was_deleted(self) -> None:
        family = Family()
        broker.ack(family.decline())
        self.assertEqual(broker.post(f"/jobs/{family.payments.name}", action="delete", state="dead")["changed"], 1)
        self.assertFalse(family.is_revived())

    def test_a_join_owns_only_one_child(self) -> None:
        queue = Queue(broker)
        request = {**fence(queue.start()), "name": "n", "list": str(uuid4()), "last": True, "owned": True}
        self.assertEqual([broker.status("POST", "/steps/children", **request, **fields) for fields in (
            {"items": [queue.item("a")]},
            {"items": [queue.item("a"), queue.item("b")], "cancelOnTimeout": True})], [400, 400])


class Stops(Case):
    def test_a_requested_stop_waits_for_the_worker_and_is_not_listed_as_a_timeout(self) -> None:
        for ack, kind in (("postponed", "timeout"), ("completed", "children")):
            family = Family()
            child = family.payments.take()
            broker.sql(f"update queen.log_timers set deliver_at = now() where queue = '{family.orders.name}'")
            broker.push("wakes-the-timer-driver", delayMs=1)
            stop = broker.step(family.orders.take(), "await", waits=[{**JOIN, "stop": True}], suspend=True)
            self.assertEqual(stop["status"], "suspended")
            family.payments.await_state("cancelled", "c")
            self.assertEqual(family.orders.state(), "scheduled")
            broker.ack(child, ack)
            family.orders.take()
            listing = family.orders.listing()
            self.assertEqual((column(listing["steps"], "kind"), listing["timedOut"]), ([kind], []))

    def test_a_parent_that_forgets_a_running_child_waits_for_it(self) -> None:
        for options in ({"forget": ["card"]}, {"restart": True}):
            family = Family()
            family.die_of_child(family.decline())
            broker.ack(family.notices.take())
            broker.post(family.payments.job_path("c") + "/retry")
            child = family.payments.take()
            family.retry(**options)
            family.payments.await_state("cancelled", "c")
            self.assertEqual((family.orders.pop(), family.orders.job()["waitsForPredecessor"]), ([], True))
            broker.ack(child, "postponed")
            family.orders.take()
            self.assertFalse(family.is_revived())


class Compensated(Case):
    def compensated(self, owned: bool) -> Family:
        family = Family(owned)
        family.die_of_child(family.decline())
        family.compensate()
        self.assertFalse(family.is_revived())
        self.assertIn('its parent "j"', family.payments.replay()["skipped"][0]["reason"])
        self.assertEqual(family.payments.job("c")["compensation"], "compensated")
        return family

    def test_a_hook_that_starts_during_an_earlier_stop_reaches_a_completed_child(self) -> None:
        for finished_passes in (0, 1):
            family = Family()
            child = family.payments.take()
            parent = f"from queen.jobs j where queue_id = {family.orders.id};"
            advance = f"select queen._advance_stops(j) {parent}"
            with broker.session("begin; select pg_advisory_xact_lock(queen._lock_number('job_checks'));"):
                family.orders.cancel()  # this stop leaves a completed child alone
                broker.ack(child)
                for _ in range(finished_passes):
                    broker.sql(advance)
                with (ThreadPoolExecutor() as pool,
                      broker.session(f"begin; select queen._mark_undone(j, null) {parent}") as hook):
                    check = pool.submit(broker.sql, advance)
                    eventually(broker.is_any_statement_blocked)
                    commit(hook)
                    check.result()
            family.compensate()
            with self.subTest(finished_passes=finished_passes):
                self.assertFalse(family.is_revived())

    def test_a_forgotten_child_stays_dead(self) -> None:
        for owned in (True, False):
            family = self.compensated(owned)
            family.retry(force=True, forget=["card"], children=True)
            self.assertFalse(family.is_revived())
            broker.ack(family.orders.take())
            self.assertFalse(family.is_revived())

    def test_force_retries_the_parent_with_the_child_of_which_it_has_died(self) -> None:
        for owned in (True, False):
            family = self.compensated(owned)
            family.retry(force=True, children=True)
            self.assertEqual(family.payments.state("c"), "waiting")
