"""Jobs whose data the broker cannot decrypt."""
import itertools
from urllib.parse import quote

from harness.broker import Broker, shared_broker
from harness.flows import Flow, FlowScenario, also
from harness.programs import attempt, children, step, wait
from support.waiting import eventually

UNDECRYPTABLE = {"error": "no key decrypts the value", "code": "undecryptable"}


class KeyScenario(FlowScenario):
    """Its worker uses `proxy`, and a single failure would end a job."""

    def prepare(self, **queue_options: object) -> None:
        self.proxy = self.own_app(**queue_options).proxy()
        for task in self.app.tasks.values():
            task["retries"] = 0

    def wait_until_postponed(self, count: int, suffix: str = "") -> None:
        def postponed() -> int:
            return sum(ack.get("errorType") == "Undecryptable" and ack["status"] == "postponed"
                       for body in self.proxy.bodies("ack") for ack in body["acknowledgments"])

        eventually(lambda: postponed() >= count)
        eventually(lambda: self.app.broker.depth(self.app.queue + suffix)[1] == 0)
        self.app.events.wait_for_log("the broker cannot decrypt")

    def skip_delays(self, suffix: str = "") -> None:
        queue = quote(self.app.queue + suffix, safe="")
        self.app.broker.call(f"resources/queues/{queue}/retrying/run", b"{}")

    def assert_no_attempt_was_used(self, flow: Flow) -> None:
        self.assertEqual({(each["attempt"], each["failures"]) for each in flow.find("began")},
                         {(1, 0)})
        self.assertEqual([each for each in flow.find("ended") if "error" in each], [])


@also(plain=True)
class DuringAnAttempt(KeyScenario):
    def test_a_job_waits_whichever_request_lacks_the_key_and_whatever_it_catches(self) -> None:
        self.prepare()
        self.app.work(self.proxy)
        whole = (503, {"Retry-After": "5"}, UNDECRYPTABLE)
        item = (200, {}, {"results": [{"status": "lost", **UNDECRYPTABLE}]})
        cases = [(step("a"), "steps", [whole]), (step("a"), "steps", [item]),
                 (wait("w", 0), "steps", [item]), (wait("w", 1), "steps", [whole]),
                 (children("c", 2, outcomes=True), "jobs", itertools.repeat(
                     lambda _: whole if "/children?" in self.proxy.paths[-1] else None))]
        for count, (task, (operation, route, faults)) in enumerate(
                itertools.product(("workflow", "task"), cases), 1):
            self.proxy.inject(route, faults)
            flow = self.submit(attempt([operation], [], "everything"),
                               attempt([step("next")], [], "everything"), task=task)
            self.wait_until_postponed(count)
            self.assertNotIn("next", flow.effects())
            self.proxy.inject(route, [])
            self.skip_delays()
            self.assertEqual(flow.result()[1], ["ok", ["next#1"]])
            self.assert_no_attempt_was_used(flow)


class AfterARotation(KeyScenario):
    def lose_key(self) -> None:
        self.proxy.broker = Broker(f"encryption: {{key: '{'cd' * 32}'}}", beside=shared_broker())
        self.addCleanup(self.proxy.broker.close)

    def work_without_key(self, jobs: int, suffix: str = "") -> None:
        self.lose_key()
        worker = self.app.work(self.proxy)
        self.wait_until_postponed(jobs, suffix)
        worker.stop()
        self.proxy.broker.close()

    def pop_without_key(self) -> None:
        self.lose_key()
        worker = self.app.work(self.proxy)
        self.app.events.wait_for_log("no configured key decrypts the waiting messages")
        worker.stop()
        self.proxy.broker.close()

    def work_with_key(self, suffix: str = "") -> None:
        self.skip_delays(suffix)
        self.app.work()

    def test_a_job_waits_for_the_key_of_its_payload(self) -> None:
        self.prepare(encryptionEnabled=True)
        flows = [self.submit(task=task) for task in ("untracked", "workflow")]
        self.pop_without_key()
        self.work_with_key()
        for flow in flows:
            flow.wait("returned")
            self.assert_no_attempt_was_used(flow)

    def test_a_hook_waits_for_the_key_of_its_notice(self) -> None:
        self.prepare(encryptionEnabled=True)
        self.app.settings.update(onFailure=True, middleware=False)
        self.check_hook(self.submit(), steps={})

    def test_a_job_waits_for_the_key_of_its_steps_and_signals(self) -> None:
        self.prepare()
        flows = [self.submit(attempt([step("check")], [], "everything"), wait("go"), task=task)
                 for task in ("workflow", "task")]
        self.work_until_suspended(*flows)
        flows.append(self.submit(wait("go")))
        for flow in flows:
            flow.signal("go", False)
        self.work_without_key(3)
        self.work_with_key()
        self.assertEqual([flow.result() for flow in flows],
                         [[["ok", ["check#1"]], False]] * 2 + [[False]])
        for flow in flows:
            self.assertEqual(flow.find("caught"), [])
            self.assert_no_attempt_was_used(flow)

    def test_a_hook_waits_for_the_key_of_the_steps_of_its_job(self) -> None:
        self.prepare()
        self.app.settings.update(onFailure=True, middleware=False)
        flow = self.submit(step("charge"), wait("go"))
        self.work_until_suspended(flow)
        self.check_hook(flow, steps={"charge": "charge#1"})

    def test_a_handle_raises_instead_of_waiting_for_the_key_of_a_result(self) -> None:
        self.prepare()
        self.app.work()
        flow = self.submit(step("a"))
        flow.result()
        self.lose_key()
        outcome = self.app.start(self.proxy).job("result", flow.id, queue=flow.queue)
        self.assertEqual((outcome.get("error"), outcome.get("status")), ("BrokerError", 503))
        self.assertIn("decrypt", outcome["text"])

    def work_until_suspended(self, *flows: Flow) -> None:
        worker = self.app.work()
        for flow in flows:
            flow.suspended()
        worker.stop()

    def check_hook(self, flow: Flow, steps: dict[str, str]) -> None:
        flow.call("cancel")
        eventually(lambda: self.app.broker.depth(flow.queue + "$failures") == (1, 0))
        if steps:
            self.work_without_key(1, "$failures")
        else:
            self.pop_without_key()
        self.work_with_key("$failures")
        [hook] = self.app.events.wait("hook")
        self.assertEqual((hook["jobId"], hook["steps"]), (flow.id, steps))
