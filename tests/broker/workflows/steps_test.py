"""Saved steps, signals and suspended jobs."""
import uuid

from harness import DAY, HOUR, Case, Queue, column, fence, shared_broker, suspension

ORDERED = {"ordering": "partition", "ackMode": "individual"}


def setUpModule():
    global broker
    broker = shared_broker(encrypts=True)


def suspended(**options):
    queue = Queue(broker, **options)
    assert broker.wait(queue.start(), "go") == "suspended"
    return queue


def resume(queue, message, name="go"):
    """Suspends a job, wakes it, and returns its next delivery."""
    assert broker.wait(message, name) == "suspended"
    queue.signal(name)
    return queue.take()


def run_of(queue):
    return broker.sql(f"select run_id from queen.jobs where queue_id = {queue.id} and job_id = 'j'")


def stored_steps(run):
    return int(broker.sql(f"select count(*) from queen.job_steps where run_id = '{run}'"))


class Saving(Case):
    def test_a_step_keeps_the_types_of_its_first_write(self) -> None:
        queue, types = Queue(broker, encryptionEnabled=True), {"key": [1], "Enum shop:Étape": [2]}
        message = queue.start()
        broker.step(message, "save", name="typed", value={"7": 1}, types=types)
        broker.save(message, "plain")
        self.assert_has(broker.step(message, "save", name="typed", value=2), status="exists", types=types)
        self.assertEqual([each.get("types") for each in queue.listing()["steps"]], [types, None])
        item = {**fence(message), "op": "save", "name": "invalid", "types": "tuple"}
        self.assertEqual(broker.status("POST", "/steps", items=[item]), 400)

    def test_the_first_write_wins_and_progress_is_overwritten(self):
        for options in {}, ORDERED:
            queue = Queue(broker, **options)
            message = queue.start()
            self.assertNotIn("hasSteps", message)
            value = {"text": "\0é", "big": 10**30}
            results = broker.post("/steps", items=[{**fence(message), **item} for item in [
                {"op": "save", "name": "a", "value": value}, {"op": "progress", "value": 1},
                {"op": "save", "name": "a", "value": 2}, {"op": "progress", "value": [2]},
                {"op": "save", "name": "b"}]])
            self.assertEqual(column(results["results"], "status"), ["saved", "saved", "exists", "saved", "saved"])
            self.assertEqual(results["results"][2], {"status": "exists", "seq": 1, "kind": "step", "value": value})
            self.assertEqual(queue.steps(), {"a": ("step", value), "b": ("step", None)})
            self.assert_has(queue.job(), progress=[2], hasSteps=True, state="running")
            broker.ack(message, "failed")
            self.assertTrue(queue.take()["hasSteps"])

    def test_each_write_is_fenced_by_the_lease_of_its_own_message(self):
        queue = Queue(broker)
        broker.post("/push", items=[queue.item(job) for job in ("j", "neighbour", "cancelled", "done", None)])
        stale, neighbour, cancelled, done, untracked = queue.pop()
        broker.end_lease(stale)
        current = queue.take()
        queue.cancel("cancelled")
        broker.ack(done)
        cases = [(stale, "lost"), (cancelled, "cancelled"), (done, "lost"), (untracked, "rejected"),
                 ({**current, "offset": 99}, "lost"), ({**current, "partitionId": str(uuid.uuid4())}, "lost")]
        for write, success in [({"op": "save", "name": "save"}, "saved"), ({"op": "progress"}, "saved"),
                               (suspension("wait"), "suspended")]:
            results = broker.post("/steps", items=[{**fence(message), **write}
                                                   for message, _ in [*cases, (neighbour, success)]])["results"]
            self.assertEqual(column(results, "status"), [status for _, status in cases] + [success])
        self.assertEqual([queue.job(job)["hasSteps"] for job in ("j", "cancelled", "done")], [False, True, False])
        self.assertEqual(broker.wait(neighbour, "wait"), "lost")
        self.assertEqual(broker.save(current, "a")["status"], "saved")

    def test_tokens_and_tenants(self):
        queue = Queue(broker)
        message, path = queue.start(), queue.job_path()
        write = {"items": [{**fence(message), "op": "save", "name": "a"}]}
        children = {**fence(message), "name": "c", "items": [queue.item("child")]}
        requests = [("POST", "/steps", write), ("POST", "/steps/children", children), ("GET", path + "/steps", {}),
                    ("GET", path + "/children?name=c", {}), ("POST", path + "/signals/s", {})]
        stranger = broker.using(tenant=str(uuid.uuid4()))
        self.assertEqual([stranger.save(message, "a")["status"], stranger.wait(message, "a")], ["lost"] * 2)
        self.assertNotEqual(stranger.post("/steps/children", **children)["status"], "saved")
        self.assertEqual([stranger.status(method, path) for method, path, _ in requests[2:]], [404] * 3)
        self.assertFalse(queue.job()["hasSteps"])
        worker = broker.using("produce-consume", [queue.name])
        self.assertEqual(worker.status("POST", "/steps/children", **{**children, "items": [Queue(broker).item()]}), 403)
        for caller, statuses in [(broker.using(queues=["other"]), [403] * 5), (worker, [200] * 5),
                                 (broker.using("read-only"), [403, 403, 200, 200, 403]),
                                 (broker.using("write-only"), [403, 403, 403, 403, 200])]:
            self.assertEqual([caller.status(method, path, **body) for method, path, body in requests], statuses)

    def test_a_run_survives_its_dead_letter_and_ends_with_its_id(self):
        queue = Queue(broker)
        message = queue.start()
        broker.save(message, "a")
        run = run_of(queue)
        for revive in (queue.replay, lambda: broker.post(queue.job_path() + "/retry"),
                       lambda: broker.post(f"/dlq/{queue.dead_letters()[0]['id']}/replay")):
            broker.ack(message, "dlq")
            broker.forget(queue)
            revive()
            message = queue.take()
            self.assertEqual((message["hasSteps"], broker.save(message, "a")["status"]), (True, "exists"))
        broker.ack(message)
        self.assertNotIn("hasSteps", queue.start())
        self.assertEqual((queue.steps(), stored_steps(run)), ({}, 0))

    def test_a_reused_id_inherits_nothing_from_a_purged_job(self):
        queue = suspended(dedupWindowSeconds=0)
        queue.purge()
        self.assertNotIn("hasSteps", queue.start(transactionId=queue.job()["transactionId"]))

    def test_steps_are_deleted_with_their_job(self):
        for name, remove in [
                ("forgotten", broker.forget), ("queue", lambda q: q.broker.native("DELETE", q.path)),
                ("deleted", lambda q: q.broker.post(f"/jobs/{q.name}", action="delete")),
                ("tenant", lambda q: q.broker.native("DELETE", "/resources/tenant"))]:
            with self.subTest(name):
                queue = Queue(broker.using(tenant=str(uuid.uuid4())))
                message = queue.start()
                queue.broker.save(message, "a")
                queue.broker.ack(message)
                run = run_of(queue)
                self.assertEqual(stored_steps(run), 1)
                remove(queue)
                self.assertEqual(stored_steps(run), 0)

    def test_limits(self):
        queue = Queue(broker)
        message = queue.start()
        for fields in ({"name": ""}, {"name": "n" * 256}, {"name": "a\n"}, {"value": "v" * (2**20 - 1)},
                       {"op": "other"}, suspension("a", timeoutMs=3660 * DAY + 1), suspension("a", timeoutMs=-1),
                       {"leaseId": ""}):
            item = {**fence(message), "op": "save", "name": "a", **fields}
            self.assertIn(broker.status("POST", "/steps", items=[item]), (400, 413), str(fields)[:50])
        self.assertEqual((queue.signal("a", "v" * 65535)[0], queue.signal("\n")[0]), (400, 400))
        self.assertEqual(broker.save(message, "n" * 255, "v" * (2**20 - 2))["status"], "saved")
        results = broker.post("/steps", items=[{**fence(message), "op": "save", "name": str(n)}
                                               for n in range(1000)])["results"]
        self.assertEqual(column(results, "status"), ["saved"] * 999 + ["rejected"])
        self.assertIn("1000 steps", results[-1]["error"])
        self.assertEqual((broker.wait(message, "w"), queue.signal("s")[0], broker.save(message, "0")["status"],
                          broker.step(message, "progress")["status"]), ("rejected", 200, "exists", "saved"))

    def test_values_are_encrypted(self):
        queue = Queue(broker, encryptionEnabled=True)
        message = queue.start(payload="secret", headers={"h": "secret"})
        broker.save(message, "a", "secret")
        broker.step(message, "progress", value="secret")
        queue.signal("s", "secret")
        broker.step(queue.start("other"), "save", name="f", kind="failure", value={"message": "secret"})
        broker.post("/steps/children", **fence(message), name="c",
                    items=[{"queue": queue.name + "-new", "payload": "secret"}])
        broker.ack(broker.take(queue.name + "-new"), result="secret")
        broker.wait(message, "go")
        self.assertEqual(broker.sql("""
            select count(*) from (select value from queen.job_steps union all select result from queen.job_children
                                  union all select payload from queen.log_timers) s
            where position('secret' in value) > 0"""), "0")
        self.assertTrue(broker.get(queue.path + "-new/options")["options"]["encryptionEnabled"])
        self.assertEqual((queue.steps(), queue.job()["progress"]),
                         ({"a": ("step", "secret"), "s": ("signal", "secret")}, "secret"))
        self.assertEqual(broker.get(queue.job_path() + "/children", name="c")["children"][0]["result"], "secret")
        queue.signal("go")
        self.assert_has(queue.take(), data="secret", headers={"h": "secret"})


class Waiting(Case):
    def test_a_signal_wakes_the_job_that_waits_for_it(self):
        queue = suspended()
        self.assert_has(queue.job(), state="scheduled", waitsFor="go", held=False)
        self.assertEqual(queue.signal("other"), (200, {"stored": True}))
        self.assertEqual((queue.job()["waitsFor"], queue.pop()), ("go", []))
        self.assertEqual([queue.signal("go", value)[1]["stored"] for value in (1, 2)], [True, False])
        self.assert_has(queue.take(), jobId="j", hasSteps=True, deliveryAttempt=1)
        self.assertEqual(queue.steps(), {"other": ("signal", None), "go": ("signal", 1)})
        self.assertEqual((queue.job()["waitsFor"], queue.signal("go", job="unknown")[0]), (None, 404))

    def test_a_signal_may_arrive_first(self):
        queue = Queue(broker, maxDeliveries=1, retryDelay=HOUR)
        queue.push(delayMs=HOUR)
        queue.signal("early", 1)
        queue.make_timers_due()
        message = queue.take()
        self.assert_has(message, hasSteps=True, deliveryAttempt=1)
        queue.signal("late", 2)
        for name, value in ("early", 1), ("late", 2):
            [step] = broker.step(message, **suspension(name))["steps"]
            self.assert_has(step, name=name, kind="signal", value=value)
            self.assert_has(queue.job(), state="running", attempts=1)

    def test_a_timeout_is_the_value_of_the_step(self):
        queue = Queue(broker)
        message = queue.start()
        self.assertEqual(broker.wait(message, "at once", timeoutMs=0), "saved")
        self.assertEqual(broker.wait(message, "late", timeoutMs=90 * DAY), "suspended")
        self.assertEqual(queue.job()["runAt"][:10], broker.sql("select (deliver_at at time zone 'UTC')::date "
                                                               f"from queen.log_timers where queue = '{queue.name}' "
                                                               "and deliver_at > now() + interval '89 days'"))
        queue.make_timers_due()
        queue.take()
        self.assertFalse(queue.signal("late", 1)[1]["stored"])
        self.assertEqual(queue.steps(), {"at once": ("timeout", None), "late": ("timeout", None)})

    def test_the_message_comes_back_as_it_was(self):
        queue = Queue(broker)
        first = queue.start(payload={"a": [1]}, headers={"h": "v"}, partition="p", priority=3, taskName="t")
        started = queue.job()["startedAt"]
        names = "id", "transactionId", "data", "headers", "partition", "priority", "jobId", "producerSub"
        self.assert_has(resume(queue, first), **{name: first[name] for name in names})
        self.assert_has(queue.job(), taskName="t", priority=3, startedAt=started, attempts=1)

    def test_failures_count_across_a_suspension(self):
        queue = Queue(broker, retryLimit=2)
        message = queue.start()
        for n in 1, 2:
            broker.ack(message, "failed", error="e")
            message = resume(queue, queue.take(), str(n))
            self.assert_has(message, failures=n, deliveryAttempt=n + 1)
        self.assertTrue(broker.ack(message, "failed", error="e")["dlq"])
        self.assertEqual((queue.job()["attempts"], column(queue.job()["errors"], "attempt")), (3, [1, 2, 3]))
        queue.replay()
        self.assert_has(queue.take(), failures=None, deliveryAttempt=1)

    def test_a_dead_letter_counts_the_retries_before_a_suspension(self):
        queue = Queue(broker)
        broker.ack(queue.start(), "failed")
        broker.ack(resume(queue, queue.take()), "dlq")
        self.assertEqual(queue.dead_letters()[0]["retryCount"], 1)

    def test_the_back_off_grows_across_a_suspension(self):
        queue = Queue(broker, retryDelay=HOUR, retryBackoff=100)
        broker.ack(queue.start(), "failed", delayMs=0)
        broker.ack(resume(queue, queue.take()), "failed")
        self.assertEqual(broker.sql(f"select '{queue.job()['runAt']}' > now() + interval '1 day'"), "t")

    def test_max_deliveries_starts_again_after_a_suspension(self):
        queue = Queue(broker, maxDeliveries=2)
        broker.end_lease(queue.start())
        broker.end_lease(resume(queue, queue.take()))
        broker.end_lease(queue.take())
        self.assertEqual((queue.pop(), queue.state()), ([], "dead"))

    def test_a_suspended_job_is_not_backlog_and_no_retry(self):
        queue = suspended(maxPending=1, maxInFlight=1)
        self.assert_has(broker.get(queue.path + "/depth"), pending=0, processing=0)
        self.assertEqual(broker.get(queue.path + "/retrying")["messages"], [])
        self.assertEqual(broker.post(queue.path + "/retrying/run")["messages"], 0)
        self.assertEqual(broker.post(f"/jobs/{queue.name}", action="retry")["changed"], 0)
        self.assertLessEqual(queue.reasons(), {"scheduled"})
        self.assertEqual((queue.start("other")["jobId"], queue.job()["waitsFor"]), ("other", "go"))

    def test_a_suspended_job_neither_expires_nor_holds_back_retention(self):
        queue = suspended()
        broker.sql(f"select queen.log_retention_step_v1(id, null, now(), 1000) from {queue.partitions} p")
        self.assertEqual(broker.sql(f"select 1 from queen.log_segments where partition_id in {queue.partitions}"), "")
        broker.forget(queue)
        queue.signal("go")
        self.assert_has(queue.take(), jobId="j", data=1)

    def test_waiting_needs_an_unordered_queue(self):
        queue = Queue(broker, **ORDERED)
        self.assertIn("ordering", broker.step(queue.start(), **suspension("go"))["error"])
        self.assertEqual(queue.state(), "running")

    def test_queenctl(self):
        queue = Queue(broker)
        message = queue.start()
        broker.save(message, "first", "\x1b[2J\x9b")
        broker.post("/steps/children", **fence(message), name="rows", items=[queue.item("child")])
        broker.ack(queue.take(), "dlq", error="\x1b[2Jbroken")
        broker.wait(message, "go")
        for arguments, pattern in [(["show"], r"(?s)waitsFor +go.*first.*rows +children .*1 dead"),
                                   (["children", "rows"], r"child.* dead .*broken")]:
            text = broker.ctl("jobs", arguments[0], queue.name, "j", *arguments[1:]).stdout
            self.assertRegex(text, pattern)
            self.assertNotRegex(text, "[\x1b\x9b]")
        for job, name, value, status in [("j", "a/b", "text", 0), ("j", "go", '{"n": 1}', 0), ("j", "go", "2", 1),
                                         ("unknown", "go", "2", 1)]:
            self.assertEqual(broker.ctl("jobs", "signal", queue.name, job, name, value).returncode, status)
        self.assert_has(queue.steps(), go=("signal", {"n": 1}), **{"a/b": ("signal", "text")})
