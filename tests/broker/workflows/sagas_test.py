"""Late saves, uncertain steps, messages, the identity of a job, reused ids and compensation."""
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import DAY, HOUR, Case, Queue, column, fence, shared_broker
from support.waiting import eventually

ORDERED = {"ordering": "partition", "ackMode": "individual"}


def setUpModule() -> None:
    global broker
    broker = shared_broker(encrypts=True)


def subscribed(**options: object) -> tuple[Queue, Queue]:
    queue = Queue(broker, **options)
    return queue, Queue(broker, broker.post(queue.path + "/notices")["queue"])


def saved_names(queue: Queue, **query: object) -> list[str]:
    return column(queue.listing(**query)["steps"], "name")


def retry(queue: Queue, job: str = "j", **options: object) -> tuple[int, Any]:
    return broker.call("POST", queue.job_path(job) + "/retry", options)


def start_hook(notice: Any, compensates: bool = False) -> str:
    return broker.step(notice, "hook", name=notice["data"]["jobId"], compensates=compensates)["status"]


def send(queue: Queue, topic: str, value: object, **fields: object) -> tuple[int, Any]:
    return broker.call("POST", f"{queue.job_path()}/messages/{topic}", {"value": value, **fields})


def receive(name: str, *topics: str, **fields: object) -> dict[str, object]:
    return {"name": name, "topics": topics, **fields}


def poll(message: Any, *waits: object) -> dict[str, object]:
    return {step["name"]: step["value"] for step in broker.step(message, "await", waits=waits)["steps"]}


def suspend(message: Any, *waits: object) -> str:
    return broker.step(message, "await", waits=waits, suspend=True)["status"]


class LateSaves(Case):
    def test_the_hook_sees_a_save_after_the_cancellation_and_a_later_one_causes_another_notice(self) -> None:
        queue, notices = subscribed()
        message = queue.start()
        queue.cancel()
        queue.push()  # takes the id
        self.assertEqual(broker.save(message, "charge"), {"status": "cancelled", "seq": 1})
        broker.ack(message, "postponed")
        first = notices.take()
        self.assertEqual(saved_names(queue, uid=first["data"]["uid"]), ["charge"])
        broker.ack(first)

        self.assertEqual(broker.save(message, "ship")["status"], "cancelled")
        second = notices.take()
        self.assert_has(second["data"], jobId="j", id=message["id"], state="cancelled", data=1, attempts=1)
        self.assertEqual(saved_names(queue, uid=second["data"]["uid"]), ["charge", "ship"])
        broker.save(message, "ship")  # a resend
        self.assertEqual(broker.sql(f"select count(*) from queen.notices where queue_id = {queue.id}"), "0")
        self.assertEqual(saved_names(queue), [])

    def test_a_save_for_a_dead_job_causes_another_notice_and_its_retry_has_the_step(self) -> None:
        queue, notices = subscribed()
        message = queue.start()
        broker.ack(message, "dlq", error="too slow", errorType="Timeout")
        start_hook(first := notices.take(), True)
        broker.ack(first)
        self.assertEqual(broker.save(message, "charge")["status"], "lost")
        self.assertEqual(retry(queue, force=True)[0], 409)
        second = notices.take()
        self.assert_has(second["data"], jobId="j", state="dead", error="too slow", errorType="Timeout", data=1)
        self.assertEqual(saved_names(queue, uid=second["data"]["uid"]), ["charge"])
        broker.ack(second)
        retry(queue, force=True)
        broker.save(message, "after the retry")
        self.assertEqual((queue.take()["hasSteps"], saved_names(queue)), (True, ["charge"]))

    def test_another_tenant_cannot_save_for_a_cancelled_job(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        queue.cancel()
        self.assertEqual(broker.sql(
            f"select status from queen.write_steps_v3(gen_random_uuid(), array[('{message['partitionId']}', 0, 'x', "
            "'step', 's', null, '1', false, 1, 0, null, false, 0, '{}', null, null, null, null, false)"
            "::queen.step_request_v2])"), "lost")
        self.assertEqual(saved_names(queue), [])

    def test_an_expired_lease_saves_until_another_takes_the_job(self) -> None:
        for options in ({}, ORDERED):
            queue = Queue(broker, **options)
            message = queue.start()
            broker.sql(f"update queen.log_runs set visible_at = now() where partition_id in {queue.partitions}; "
                       "update queen.log_consumers set lease_expires_at = now() "
                       f"where partition_id in {queue.partitions}")
            self.assertEqual(broker.save(message, "early")["status"], "lost" if options else "saved")
            self.assertEqual(len(queue.pop()), 1)
            self.assertEqual(broker.save(message, "late")["status"], "lost")
            self.assertEqual(saved_names(queue), ["early"])


class Uncertain(Case):
    def test_an_interrupted_step_is_uncertain_until_it_has_a_value(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        for name in "aabc":
            broker.step(message, "save", kind="interrupted", name=name)
        broker.save(message, "b")
        broker.step(message, "save", kind="failure", name="c", value={})
        self.assert_has(queue.listing(), uncertain=["a", "c"], pending=[])

    def test_an_unstorable_step_passes_the_limit_and_stays_until_an_operator_forgets_it(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        poll(message, *({"name": f"w{n}"} for n in range(1000)))
        self.assertEqual(broker.save(message, "charge")["status"], "rejected")
        self.assertEqual(broker.step(message, "save", kind="unstorable", name="charge")["status"], "saved")
        broker.step(message, "fail", name="charge", forget=True)
        self.assert_has(broker.save(message, "charge"), status="exists", kind="unstorable")
        broker.ack(message, "dlq")
        self.assertEqual(queue.listing()["uncertain"], ["charge"])
        retry(queue, forget=["charge"])
        self.assert_has(queue.listing(), uncertain=[], steps=[], forgotten={"charge": 1})


class Messages(Case):
    def test_each_is_received_once_and_in_order(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        for n, topic in enumerate("acba"):
            self.assertEqual(send(queue, topic, n, id=f"m{9 - n}"), (200, {"stored": True}))
        self.assertEqual([poll(message, receive(name, "a", "b"))[name] for name in "xxyz"], [0, 0, 2, 3])
        self.assertEqual(column(queue.listing()["steps"], "topic"), ["a", "b", "a"])
        broker.ack(message)
        [unread] = queue.listing()["messages"]
        self.assert_has(unread, id="m8", topic="c", value=1)
        self.assertEqual(send(queue, "a", 0, id="m9"), (200, {"stored": False}))
        self.assertEqual(send(queue, "a", 0)[0], 409)

    def test_a_message_wakes_the_newest_receive_of_its_topic(self) -> None:
        queue = Queue(broker)
        self.assertEqual(suspend(queue.start(), receive("old", "t"), receive("new", "t")), "suspended")
        queue.signal("t")
        self.assertTrue(queue.job()["suspended"])
        send(queue, "other", 0)
        self.assertEqual(broker.ctl("jobs", "send", queue.name, "j", "t", "1").returncode, 0)
        send(queue, "t", 2)
        broker.step(queue.take(), "await", waits=[receive("old", "t"), receive("new", "t")])
        self.assertEqual(saved_names(queue), ["new"])
        self.assertEqual(column(queue.listing()["messages"], "value"), [0, 2])
        self.assertRegex(broker.ctl("jobs", "show", queue.name, "j").stdout, r"unread t +2")

    def woken(self, topic: str = "t", queue: Queue | None = None) -> Queue:
        queue = queue or Queue(broker)
        suspend(queue.start(), receive("r", "t"))
        send(queue, topic, 1)
        queue.await_state("waiting")
        send(queue, "t", 2)
        return queue

    def assert_took(self, queue: Queue, taken: list[str], unread: list[int]) -> None:
        self.assertEqual((saved_names(queue), column(queue.listing()["messages"], "value")), (taken, unread))

    def test_a_job_that_ends_before_its_await_has_the_message_that_has_woken_it(self) -> None:
        for is_held in False, True:
            queue = self.woken()
            if is_held:
                queue.take()
            queue.cancel()
            self.assert_took(queue, ["r"], [2])
        queue = self.woken()
        broker.ack(queue.take(), "dlq")
        self.assert_took(queue, ["r"], [2])
        self.assertEqual(queue.steps()["r"], ("message", 1))

    def test_it_has_the_message_that_came_after_another_topic_had_woken_it(self) -> None:
        queue = self.woken("other")
        queue.cancel()
        self.assert_took(queue, ["r"], [1])

    def test_it_has_that_message_before_the_notice_of_its_expiry_is_sent(self) -> None:
        for was_delivered in False, True:
            queue, notices = subscribed()
            self.woken(queue=queue)
            if was_delivered:
                broker.ack(queue.take(), "failed", delayMs=HOUR)
            queue.expire("max_wait_time_eviction")
            self.assertEqual(notices.take()["data"]["cause"], "expired")
            self.assert_took(queue, ["r"], [2])

    def test_that_notice_waits_while_the_job_is_locked(self) -> None:
        queue, notices = subscribed()
        self.woken(queue=queue)
        with broker.session(f"begin; select 1 from queen.jobs where queue_id = {queue.id} for update;"):
            queue.expire("max_wait_time_eviction")
            is_put_off = f"select due_at > now() from queen.notices where queue_id = {queue.id}"
            eventually(lambda: broker.sql(is_put_off) == "t")
            self.assertEqual(notices.pop(), [])
        notices.take()
        self.assert_took(queue, ["r"], [2])

    def after_race(self) -> Queue:
        """Three waits have lost a race and have had their events since. The job is then suspended at a receive."""
        queue = Queue(broker)
        message = queue.start()
        queue.signal("go", 0)
        poll(message, {"name": "won", "signals": ["go"]}, receive("lost receive", "change"),
             {"name": "lost wait", "signals": ["stop"]}, {"name": "lost sleep", "sleep": True, "timeoutMs": HOUR})
        broker.sql("update queen.job_steps set deadline = at where name = 'lost sleep'")
        queue.signal("stop", 0)
        suspend(message, receive("r", "t"))
        send(queue, "change", 1)
        self.assertEqual(suspend(queue.take(), receive("r", "t")), "suspended")
        return queue

    def test_the_losers_of_an_earlier_race_take_nothing_when_a_job_ends(self) -> None:
        suspended, woken = self.after_race(), self.after_race()
        suspended.cancel()
        self.assert_took(suspended, ["won"], [1])
        send(woken, "t", 2)
        broker.ack(woken.take(), "dlq")
        self.assert_took(woken, ["won", "r"], [1])
        retry(woken)
        message = woken.take()
        self.assertEqual(poll(message, receive("late receive", "change")), {"late receive": 1})
        self.assertEqual(poll(message, {"name": "late wait", "signals": ["stop"]}), {"late wait": 0})

    def test_a_job_that_ends_gives_the_message_to_the_last_receive_of_its_list(self) -> None:
        for first, last in ("a", "z"), ("z", "a"):
            queue = Queue(broker)
            suspend(queue.start(), receive(first, "t"), receive(last, "t"))
            send(queue, "t", 1)
            broker.ack(queue.take(), "dlq")
            self.assert_took(queue, [last], [])

    def test_a_job_that_ends_has_only_the_first_event_of_its_race(self) -> None:
        for is_signal_first in True, False:
            queue = Queue(broker)
            suspend(queue.start(), receive("r", "t"), {"name": "s", "signals": ["stop"]})
            if is_signal_first:
                queue.signal("stop", 0)
            send(queue, "t", 1)
            message = queue.take()
            queue.signal("stop", 0)
            broker.ack(message, "dlq")
            self.assert_took(queue, *((["s"], [1]) if is_signal_first else (["r"], [])))

    def test_nor_has_a_job_that_has_gone_on_without_its_receive(self) -> None:
        queue = self.woken()
        broker.save(queue.take(), "next")
        queue.cancel()
        self.assert_took(queue, ["next"], [1, 2])

    def test_a_receive_that_has_lost_at_its_wake_hides_no_later_signal(self) -> None:
        stop = {"name": "s", "signals": ["stop"]}
        for is_of_the_race, sleeps in (False, False), (False, True), (True, False):
            queue = Queue(broker)
            race = [receive("loser", "t"), receive("winner", "t"), *[stop] * is_of_the_race]
            suspend(queue.start(), *race)
            send(queue, "t", 1)
            message = queue.take()
            self.assertEqual(poll(message, *race), {"winner": 1})
            if sleeps:
                broker.wait(message, "nap", timeoutMs=HOUR)
                queue.make_timers_due()
                message = queue.take()
            queue.signal("stop", 0)
            self.assertEqual(poll(message, stop), {"s": 0})

    def test_nor_does_a_receive_that_a_deploy_has_replaced(self) -> None:
        queue = self.woken()
        queue.signal("stop", 0)
        self.assertEqual(poll(queue.take(), {"name": "s", "signals": ["stop"]}), {"s": 0})

    def test_a_reopened_receive_takes_a_message_that_came_before_its_new_deadline(self) -> None:
        queue = Queue(broker)
        passed = ("update queen.job_steps s set deadline = now() from queen.jobs j "
                  f"where s.name = 'r' and s.run_id = j.run_id and j.queue_id = {queue.id}")
        suspend(queue.start(), receive("r", "t"))
        send(queue, "other", 1)
        message = queue.take()
        broker.sql(passed)
        self.assertEqual(poll(message, receive("r", "t")), {"r": None})
        broker.step(message, "fail", name="r")
        broker.ack(message, "dlq", error="timeout")
        retry(queue)
        send(queue, "t", 2)
        broker.sql(passed)
        self.assertEqual(poll(queue.take(), receive("r", "t")), {"r": 2})

    def test_a_receive_takes_nothing_beside_an_earlier_winner(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        queue.signal("stop", "first")
        send(queue, "t", "second")
        for _ in range(2):
            self.assertEqual(poll(message, receive("r", "t"), {"name": "s", "signals": ["stop"]}), {"s": "first"})
        self.assertEqual(poll(message, receive("next", "t", timeoutMs=0)), {"next": "second"})

    def test_a_retry_reopens_the_receive_whose_timeout_has_killed_the_job(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        poll(message, receive("r", "t"))
        broker.sql("update queen.job_steps s set started_at = s.started_at - interval '1 hour', deadline = now() "
                   f"from queen.jobs j where s.name = 'r' and s.run_id = j.run_id and j.queue_id = {queue.id}")
        poll(message, {"name": "nap", "sleep": True, "timeoutMs": 0}, receive("r", "t"))
        broker.step(message, "fail", name="r")
        broker.ack(message, "dlq", error="timeout")
        self.assertEqual(queue.listing()["timedOut"], ["r"])
        self.assertEqual(send(queue, "t", 1)[0], 409)
        retry(queue)
        send(queue, "t", 2)
        self.assertEqual(poll(queue.take(), receive("r", "t")), {"r": 2})

    def test_limits_and_invalid_requests(self) -> None:
        queue = Queue(broker)
        self.assertEqual(send(queue, "t", 1)[0], 404)
        message = queue.start()
        self.assertEqual([send(queue, "t", "x" * 65536)[0], send(queue, "t", 1, id="")[0]], [400, 400])
        for wait in (receive("r"), receive("r", "t", signals=["s"]), receive("r", "t", sleep=True)):
            item = {**fence(message), "op": "await", "waits": [wait]}
            self.assertEqual(broker.status("POST", "/steps", items=[item]), 400)
        broker.sql("select queen.send_to_job_v1(tenant_id, name, 'j', 't', n::text, '1', false) "
                   f"from queen.queues, generate_series(1, 999) n where id = {queue.id}")
        self.assertEqual([send(queue, "t", 1)[0] for _ in range(2)], [200, 409])


class DeadChildren(Case):
    def test_only_the_parent_gets_the_result_of_the_ack_that_has_killed_its_child(self) -> None:
        parents, children = Queue(broker), Queue(broker, encryptionEnabled=True, retryLimit=0)
        broker.post("/steps/children", **fence(parents.start()), name="c", items=[children.item("j")])
        for status, result in (("dlq", {"code": 402}), ("failed", "again"), ("dlq", None)):
            broker.ack(children.take(), status, error="declined", result=result)
            [child] = broker.get(parents.job_path() + "/children", name="c")["children"]
            self.assert_has(child, outcome="dead", error="declined", result=result)
            self.assert_has(children.job(), state="dead", result=None)
            retry(children)


class LongWaits(Case):
    def test_a_wait_or_a_join_lasts_up_to_ten_years_and_90_days_by_default(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        self.assertEqual(suspend(message, {"name": "far", "until": "2200-01-01T00:00:00Z"}), "rejected")
        poll(message, {"name": "default"})
        broker.post("/steps/children", **fence(message), name="join", list=str(uuid.uuid4()), last=True,
                    timeoutMs=400 * DAY, items=[queue.item("child")])
        self.assertEqual(suspend(message, {"name": "long", "timeoutMs": 3660 * DAY}), "suspended")
        self.assertEqual([round(each["remainingMs"] / DAY) for each in queue.listing()["pending"]], [90, 400, 3660])
        self.assertEqual(queue.job()["runAt"], queue.listing()["pending"][2]["deadline"])


class Identity(Case):
    def test_replays_waits_and_notices_carry_the_first_ids(self) -> None:
        for job, options in (("j", {}), (None, {"encryptionEnabled": True})):
            queue, notices = subscribed(**options)
            message = first = queue.start(job, headers={"h": 1}, taskName="t")
            original = {"originalId": first["id"], "originalTransactionId": first["transactionId"]}
            for _ in range(2):
                broker.ack(message, "dlq")
                queue.replay()
                message = queue.take()
                self.assertRegex(message["transactionId"], "^dlq:")
                self.assert_has(message, **original, headers={"h": 1}, taskName="t", data=1)
            if job:
                suspend(message, {"name": "w", "timeoutMs": HOUR})
                queue.cancel()
            else:
                broker.ack(message, "dlq")
            self.assert_has(notices.take()["data"], **original, id=message["id"])

    def test_forget_accepts_the_failed_step_and_restart_forgets_everything(self) -> None:
        queue = Queue(broker)
        message = queue.start()
        for count in (1, 2):
            broker.step(message, "fail", name="charge")
            broker.ack(message, "dlq", error="declined")
            self.assertEqual(retry(queue, forget=["other"])[0], 400)
            retry(queue, forget=["charge"])
            message = queue.take()
            self.assertTrue(message["hasSteps"])
            self.assert_has(queue.listing(), forgotten={"charge": count}, restarts=0)
        broker.save(message, "charge")
        broker.post("/steps/children", **fence(message), name="c", items=[Queue(broker).item()])
        queue.signal("s")
        send(queue, "t", 1)
        self.assertEqual(retry(queue, restart=True)[0], 409)
        broker.ack(message, "dlq")
        self.assertEqual(retry(queue, restart=True, force=True)[0], 400)
        retry(queue, restart=True)
        self.assert_has(queue.listing(), restarts=1, steps=[], signals=[], messages=[], children=[])

    def test_only_a_retry_with_options_needs_read_write_and_is_audited(self) -> None:
        queue = Queue(broker)
        path = queue.job_path() + "/retry"
        broker.ack(queue.start(), "dlq")
        retry(queue)
        for options in ({"restart": True}, {"force": True}, {"forget": ["marker"]}):
            self.assertEqual(broker.using("produce-consume").status("POST", path, **options), 403)
        log = broker.folder / "log"
        eventually(lambda: "marker" in log.read_text())
        self.assertEqual(sum(path in line for line in log.read_text().splitlines()), 3)


class ReusedIds(Case):
    def test_a_successor_waits_for_the_lease_and_the_hook_while_other_jobs_run(self) -> None:
        queue, notices = subscribed(maxRunning=2)
        first = queue.start()
        queue.cancel()
        queue.push(priority=2)
        queue.push("other")
        self.assertEqual(column(queue.pop(batch=5, autoAck="true"), "jobId"), ["other"])
        self.assert_has(queue.job(), state="waiting", waitsForPredecessor=True, attempts=0)
        self.assertTrue(queue.listing()["holderCancelled"])
        broker.ack(first, "postponed")
        notice = notices.take()
        self.assertEqual(start_hook(notice), "saved")
        retry(queue)  # ends the pause
        self.assertEqual(queue.pop(), [])
        broker.ack(notice)
        self.assert_has(queue.take(), jobId="j", deliveryAttempt=1, priority=2)
        self.assertFalse(queue.listing()["holderCancelled"])

    def test_it_waits_through_a_cancelled_successor_and_keeps_its_place_in_an_ordered_partition(self) -> None:
        queue = Queue(broker, **ORDERED)
        first = queue.start(partition="elsewhere")
        queue.cancel()
        queue.push(delayMs=HOUR)
        queue.cancel()
        for job in ("before", "j", "after"):
            queue.push(job)
        self.assertEqual(column(queue.pop(batch=5, autoAck="true"), "jobId"), ["before"])
        self.assertEqual(queue.pop(), [])
        broker.ack(first)
        self.assertEqual(column(eventually(lambda: queue.pop(batch=5)), "jobId"), ["j", "after"])

    def test_a_hook_that_is_a_minute_late_is_superseded_and_still_has_the_steps(self) -> None:
        queue, notices = subscribed(deadLetterQueue=False, dlqAfterMaxRetries=False, retryLimit=0)
        first = queue.start()
        broker.save(first, "charge")
        broker.ack(first, "failed")
        queue.push()
        self.assertEqual(queue.pop(), [])
        broker.forget(queue)
        broker.sql(f"update queen.jobs set created_at = now() - interval '1 minute' where queue_id = {queue.id}")
        queue.take()
        notice = notices.take()
        self.assertEqual(start_hook(notice, True), "superseded")
        self.assertEqual(saved_names(queue, uid=notice["data"]["uid"]), ["charge"])


class Compensation(Case):
    def dead_job(self) -> tuple[Queue, Any]:
        queue, notices = subscribed()
        message = queue.start()
        broker.save(message, "charge")
        self.assertEqual(broker.step(message, "hook", name="j")["status"], "rejected")
        broker.ack(message, "dlq")
        return queue, notices.take()

    def test_a_retry_is_rejected_while_the_hook_runs_and_then_needs_restart_or_force(self) -> None:
        for option, kept in (("restart", []), ("force", ["charge"])):
            queue, notice = self.dead_job()
            self.assertEqual(start_hook(notice, True), "saved")
            self.assertEqual([retry(queue)[0], retry(queue, **{option: True})[0]], [409, 409])
            self.assertEqual(queue.job()["compensation"], "compensating")
            broker.ack(notice)
            self.assertEqual([retry(queue)[0], retry(queue, forget=["charge"])[0]], [409, 409])
            self.assert_has(queue.job(), state="dead", compensation="compensated", hookRan=True)
            self.assertEqual(broker.ctl("jobs", "retry", queue.name, "j", f"--{option}").returncode, 0)
            self.assertEqual((queue.state(), saved_names(queue)), ("waiting", kept))

    def test_a_restart_waits_for_a_hook_that_has_not_started(self) -> None:
        queue, notice = self.dead_job()
        status, response = retry(queue, restart=True)
        self.assertEqual((status, saved_names(queue)), (409, ["charge"]))
        self.assertIn("once the hook has finished", response["error"])
        self.assertEqual(start_hook(notice, True), "saved")
        broker.ack(notice)
        self.assertEqual(retry(queue, restart=True)[0], 200)

    def test_bulk_retries_list_what_they_skip(self) -> None:
        queue, notice = self.dead_job()
        start_hook(notice, True)
        queue.push("other")
        for retry_all in (queue.replay, lambda: broker.post(f"/jobs/{queue.name}", action="retry", state="dead")):
            broker.ack(queue.take(), "dlq")
            [skipped] = retry_all()["skipped"]
            self.assertIn('job "j"', skipped["reason"])
            self.assertEqual((queue.state(), queue.state("other")), ("dead", "waiting"))

    def test_a_hook_does_not_compensate_during_or_after_a_retry(self) -> None:
        queue, notice = self.dead_job()
        with broker.session(f"begin; select 1 from queen.log_dlq where queue_id = {queue.id} for update;"):
            self.assertEqual(start_hook(notice, True), "again")
        self.assertEqual(start_hook(notice), "saved")
        self.assertEqual(retry(queue)[0], 200)
        broker.ack(queue.take(), "dlq")
        self.assertEqual(start_hook(notice, True), "retried")
        self.assertIsNone(queue.job()["compensation"])

    def test_a_retry_drops_a_notice_whose_timer_is_firing(self) -> None:
        queue, notices = subscribed()
        message = queue.start()
        ending = f"{message['partitionId']}:{message['offset']}"
        notices.push(ending, delayMs=HOUR)  # stands in for the notice, whose timer would fire at once
        broker.ack(message, "dlq")
        timer = f"select 1 from queen.log_timers where job_id = '{ending}'"
        with broker.session(f"begin; {timer} for update;"):
            self.assertEqual(retry(queue)[0], 200)
        broker.sql(f"update queen.log_timers set deliver_at = now() where job_id = '{ending}'")
        eventually(lambda: not broker.sql(timer))
        self.assertEqual((notices.state(ending), notices.pop()), ("cancelled", []))

    def test_exactly_one_of_a_hook_and_a_retry_wins(self) -> None:
        queue, notices = subscribed()
        for n in range(40):
            broker.ack(queue.start(f"j{n}"), "dlq")
        with ThreadPoolExecutor(1) as pool:
            for n in range(40):
                notice = notices.take()
                retried = pool.submit(retry, queue, notice["data"]["jobId"], force=n % 2 == 0)
                for _ in range(n % 5):  # varies who comes first
                    queue.job("j0")
                status = eventually(lambda: (outcome := start_hook(notice, True)) != "again" and outcome)
                self.assertIn((status, retried.result()[0]), [("saved", 409), ("retried", 200)])
