"""A job's id and idempotency keys, reused ids, compensation, and the messages of a handle."""
import uuid
from typing import Any

from harness.flows import Application, Flow, FlowScenario, also
from harness.programs import attempt, bug, nap, sleep, step, wait
from harness.proxy import Proxy
from harness.scenario import Driver
from support.runner import slow
from support.waiting import eventually


class IdentityScenario(FlowScenario):
    """The hooks of `saga` and `workflow` compensate, and those of `job` and `untracked` do not."""

    def declare(self) -> Application:
        app = self.own_app()
        untracked = {**app.tasks["untracked"], "handler": "step", "onFailure": True}
        compensating = {"onFailure": {"compensates": True}}
        app.tasks.update(untracked=untracked, job={**untracked, "track": True},
                         saga={**untracked, "kind": "workflow", **compensating},
                         workflow={**app.tasks["workflow"], **compensating})
        app.settings["middleware"] = False
        return app

    def start(self, via: Proxy | None = None) -> Driver:
        app = self.declare()
        return app.start() if self.captured else app.work(via)

    def enqueue(self, task: str, n: object, options: Any = None, **args: object) -> Flow:
        tracking = {} if task == "untracked" else {"jobId": "j"}
        [sent] = self.app.client.send([{
            "task": task, "args": {"n": n, "keyOf": "charge", **args}, **tracking,
            **(options or {})}])
        self.assertIs(sent.get("duplicate"), False, sent)
        return Flow(self.app, "j")

    def events(self, event: str, count: int = 1, **fields: object) -> list[Any]:
        self.app.run()
        return self.app.events.wait(event, count, **fields)

    def await_compensation(self, flow: Flow) -> None:
        self.app.until(lambda: flow.status().get("compensation") == "compensated")


@also(captured=True)
class Identity(IdentityScenario):
    def test_the_id_and_the_key_last_through_retries_and_a_reused_id_has_another_key(self) -> None:
        self.start()
        flow = self.enqueue("job", 1, {"id": "chosen"}, failures=1, permanent=True)
        for count in (1, 2):
            self.events("hook", count)
            self.assertTrue(flow.status()["hookRan"])
            self.assertIsNone(flow.status().get("compensation"))
            flow.call("retry")
        seen = self.events("hook", 3) + self.events("start")
        self.assertEqual({(each["id"], each["key"]) for each in seen}, {("chosen", seen[0]["key"])})
        self.enqueue("job", 2, {"id": "chosen", "partition": "other"})
        self.assertNotEqual(self.events("start", n=2)[0]["key"], seen[0]["key"])

    def test_after_a_compensation_force_keeps_the_key_and_restart_changes_it(self) -> None:
        worker = self.start()
        flow = self.enqueue("saga", 1, permanent=True, hookGate="refunded")
        self.events("hook")
        self.assertEqual(flow.status()["compensation"], "compensating")
        self.assertEqual(flow.try_call("retry", restart=True)["status"], 409)
        worker.open("refunded")
        for option in ("force", "restart"):
            self.await_compensation(flow)
            self.assertIn("restart", flow.try_call("retry")["text"])
            flow.call("retry", **{option: True})
        self.await_compensation(flow)
        first, forced, restarted = (each["key"] for each in self.events("start", 3))
        self.assertEqual((forced, restarted), (first, self.events("hook")[-1]["key"]))
        self.assertNotEqual(restarted, first)

    def test_a_restart_waits_for_any_hook(self) -> None:
        self.start()
        flow = self.enqueue("job", 1, permanent=True, hookGate="never")
        self.events("hook")
        self.assertIn("hook has finished", flow.try_call("retry", restart=True)["text"])

    def test_a_bulk_retry_skips_a_compensated_job(self) -> None:
        worker = self.start()
        self.await_compensation(self.enqueue("saga", 1, permanent=True))
        self.assertEqual(worker.call(queueObject=self.app.queue, method="retryFailed")["value"], 0)
        if self.app.broker:
            self.app.events.wait_for_log('undone steps of job "j"')

    def test_forget_changes_only_the_keys_of_its_steps(self) -> None:
        self.start()
        flow = self.submit(step("book"), step("constructor", "permanent", "permanent"),
                           step("ship", "permanent"))
        for options in ({"forget": ["constructor"]}, {"forget": ["book"]}):
            self.await_compensation(flow)
            flow.call("retry", force=True, **options)
        self.await_compensation(flow)
        flow.call("retry", restart=True)
        flow.result()
        keys = [each["key"] for each in flow.find("ran")]
        self.assertEqual(flow.effects(), ["book", "constructor", "constructor",
                                          *["book", "constructor", "ship"] * 2])
        self.assertEqual(list(map(keys.index, keys)), [0, 1, 2, 3, 2, 5, 6, 7, 8])

    def test_a_successor_starts_after_the_hook_of_its_predecessor(self) -> None:
        self.start()
        self.enqueue("job", "old", {"delayMs": 3_600_000}).call("cancel")
        self.enqueue("job", "new", {"priority": 5}).call("result")
        seen = [each for each in self.app.events.all if each["event"] in ("hook", "start")]
        self.assertEqual([(each["n"], each.get("superseded")) for each in seen],
                         [("old", False), ("new", None)])

    def test_a_late_hook_is_superseded(self) -> None:
        self.start()
        self.enqueue("job", "old", permanent=True, hookGate="never")
        self.events("hook", superseded=False)
        flow = self.enqueue("job", "new")
        if self.app.broker:
            self.app.broker.sql(
                "update queen.jobs set created_at = created_at - interval '1 minute', "
                "finished_at = finished_at - interval '1 minute' where 'j' in (job_id, former_id)")
        flow.call("result")
        self.events("hook", superseded=True)

    def test_a_task_that_forgets_a_failure_by_itself_keeps_the_key(self) -> None:
        self.start()
        flow = self.submit(attempt([step("charge", "declined")], [step("log")], rethrow=True),
                           task="task")
        flow.result()
        first, second = flow.find("ran", name="charge")
        self.assertEqual(first["key"], second["key"])

    def test_a_hook_knows_which_steps_are_uncertain(self) -> None:
        self.start()
        self.submit(step("book"), attempt([step("slow", "overrun", timeoutMs=20)]),
                    step("charge", "unstorable"))
        [hook] = self.events("hook")
        self.assertEqual((list(hook["steps"]), hook["uncertain"]), (["book"], ["charge", "slow"]))

    def test_a_hook_knows_which_waits_have_timed_out(self) -> None:
        self.start()
        flow = self.submit(wait("answered"), sleep("pause", 0), attempt([wait("ignored", 0)]),
                           bug("end", fatal=True))
        flow.signal("answered")
        self.await_compensation(flow)
        self.assertEqual(self.events("hook")[0]["timedOut"], ["ignored"])


@also(plain=True, captured=True)
class Sending(FlowScenario):
    def test_a_finished_job_lists_its_unread_messages_and_takes_no_more(self) -> None:
        flow = self.submit(nap())
        self.assertEqual([flow.call("send", "a/b", n, id="m") for n in (1, 2)], [True, False])
        self.assertEqual([flow.call("send", "c", [3]) for _ in range(2)], [True, True])
        self.assertIn("topic", flow.try_call("send", "", 1)["text"])
        flow.wake().result()
        unread = flow.call("unread")
        self.assertEqual(unread[0], {"id": "m", "topic": "a/b", "value": 1})
        self.assertEqual([each["value"] for each in unread], [1, [3], [3]])
        self.assertEqual(flow.try_call("send", "c", 4)["status"], 409)
        self.assertFalse(flow.call("send", "a/b", 1, id="m"))
        self.assertEqual(Flow(self.app, "unknown").try_call("unread")["error"], "JobNotFoundError")


class WithBroker(IdentityScenario):
    plain = True

    def assert_documented_key(self) -> None:
        """Both libraries must derive it, because either may run the next attempt or the hook."""
        [pushed] = self.app.broker.call("push", {"items": [{
            "queue": self.app.queue, "transactionId": "first",
            "payload": {"task": "untracked", "args": {"n": 1, "keyOf": "é", "permanent": True}}}]})
        self.events("hook")
        self.app.broker.call("dlq/replay", {"queue": self.app.queue})
        key = str(uuid.uuid5(uuid.UUID(pushed["message_id"]), "0:0:é"))
        seen = self.events("hook", 2) + self.events("start", 2)
        self.assertEqual({(each["id"], each["key"]) for each in seen}, {("first", key)})

    def test_an_untracked_job_keeps_the_documented_key_through_a_replay(self) -> None:
        self.start()
        self.assert_documented_key()

    @slow
    def test_a_child_process_has_the_same_key(self) -> None:
        self.declare().work(processes=1)
        self.assert_documented_key()

    def test_a_job_that_an_older_broker_has_replayed_gets_no_key(self) -> None:
        self.start()
        self.assertIn("keys are unknown", self.enqueue("job", 1, {"id": "dlq:1"}).error())

    def test_a_debounced_replacement_has_another_key(self) -> None:
        self.start()
        for n in (1, 2):
            flow = self.enqueue("job", n, {"debounce": {"key": "k", "delayMs": 1}},
                                failures=1, retryInMs=3_600_000)
            self.events("start", n=n)
            eventually(lambda: flow.status()["state"] == "retrying")
        self.assertEqual(len({each["key"] for each in self.events("start")}), 2)

    def test_only_the_other_hooks_run_if_a_retry_has_won(self) -> None:
        app = self.declare()
        app.settings["onFailure"] = True
        proxy = app.proxy()
        proxy.inject("steps", [(200, {}, {"results": [{"status": status}]})
                               for status in ("again", "retried")])
        app.work(proxy)
        self.enqueue("saga", 1, permanent=True)
        self.events("hook", owner="app", superseded=True)
        self.assertEqual(app.events.find("hook", owner="task"), [])
