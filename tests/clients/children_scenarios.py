"""Fan-outs, and their repair."""
import itertools
import json
import uuid

from harness.flows import Flow, FlowScenario, also
from harness.programs import children, nap, progress, step, wait
from harness.proxy import LOSE
from support.runner import slow
from support.waiting import eventually

BOTH = ("workflow", "task")


@also(plain=True, captured=True)
class Children(FlowScenario):
    def test_a_parent_gets_the_counts_and_the_outcomes(self):
        for task in BOTH:
            flow = self.submit(children("all & more", 3, dead=[1], outcomes=True),
                               children("counts", 2, dead=[0]), children("none", 0), task=task)
            [first, bad, last], *counts = flow.result()
            self.assertEqual((first, last, counts), (0, 4, [[2, 1, 1], [0, 0, 0]]))
            self.assertRegex(bad, "(?s)^dead: .*a bad row")
            self.assertEqual([each["noted"] for each in flow.find("row")], [True] * 5,
                             "a child keeps the id and the headers that middleware has seen")

    def test_equal_calls_are_separate_children_and_a_function_is_called_once(self):
        flow = self.submit(children("rows", 3, equal=True, lazy=True), nap()).wake()
        self.assertEqual(flow.result()[0], [3, 3, 0])
        self.assertEqual((len(flow.find("row")), len(flow.find("listed"))), (3, 1))

    def waiting_children(self):
        both = [Flow(self.app, uuid.uuid4().hex) for _ in range(2)]
        flow = self.submit(children(
            "rows", 2, task="task", program=[wait("go")],
            childOptions={n: {"jobId": child.id} for n, child in enumerate(both)}))
        flow.suspended("rows")
        for child in both:
            child.wait("began")
            child.suspended("go")
        return flow, both

    def test_the_status_counts_the_children_and_a_cancellation_reaches_them(self):
        flow, (first, second) = self.waiting_children()
        first.signal("go")
        first.result()
        counts = {"total": 2, "completed": 1, "dead": 0, "cancelled": 0, "removed": 0,
                  "unfinished": 1}
        self.app.until(lambda: flow.status()["children"] == counts)
        flow.call("cancel")
        second.finished("cancelled")

    def test_an_id_in_use_is_named_and_no_child_starts(self):
        holder = self.submit(wait("never"))
        for task, job_id, twins in [("workflow", holder.id, [2]), ("task", "twin", [1, 2])]:
            flow = self.submit(
                children("rows", 3, childOptions={n: {"jobId": job_id} for n in twins}), task=task)
            self.assertRegex(flow.error(), f"{job_id}.* in use")
            self.assertEqual((flow.find("row"), len(flow.find("began"))), ([], 1))

    def failed_parent(self, task):
        flow = self.submit(step("before"), children("rows", 3, dead=[1], strict=True), task=task)
        self.assertIn("1 failed", flow.error())
        flow.open("fixed")
        return flow

    def test_a_parent_goes_on_when_its_child_and_then_it_are_retried(self):
        for task in BOTH:
            flow = self.failed_parent(task)
            child = Flow(self.app, flow.find("row", n=1)[0]["jobId"])
            child.call("retry")
            child.result()
            flow.call("retry")
            self.assertEqual(flow.result(), ["before#1", [3, 3, 0]])

    def test_a_retry_can_include_the_dead_children(self):
        flow = self.failed_parent("workflow")
        flow.call("retry", children=True)
        self.assertEqual(flow.result(), ["before#1", [3, 3, 0]])
        self.assertCountEqual([each["n"] for each in flow.find("row")], [0, 1, 1, 2])

    def test_a_child_cannot_have_a_delay(self):
        flow = self.submit(children("rows", 1, childOptions={0: {"delayMs": 1}}))
        self.assertIn("cannot have a delay", flow.error())


class FanOuts(FlowScenario):
    def fault_in_chunks(self, proxy, *faults):
        """Applies the faults to the requests that create children."""
        faults = iter(faults)
        proxy.inject("steps", itertools.repeat(
            lambda body: next(faults, None) if "first" in json.loads(body) else None))

    def assert_each_row_ran_once(self, flow, count):
        self.assertEqual(sorted(each["n"] for each in flow.find("row")), list(range(count)))

    def test_ten_parents_and_their_children_share_one_slot(self):
        self.own_app().work(concurrency=1)
        flows = self.app.submit_all([[children("rows", n, outcomes=True), progress(1)]
                                     for n in range(10)])
        self.assertEqual([flow.result()[0] for flow in flows],
                         [list(range(0, 2 * n, 2)) for n in range(10)])

    def test_a_fan_out_outlasts_lost_responses_and_its_outcomes_have_several_pages(self):
        proxy = self.own_app().proxy()
        self.fault_in_chunks(proxy, LOSE, LOSE)
        self.app.work(proxy)
        flow = self.submit(children("rows", 101, outcomes=True))
        self.assertEqual(flow.result(), [list(range(0, 202, 2))])
        self.assert_each_row_ran_once(flow, 101)

    @slow
    def test_a_fan_out_outlasts_a_lost_response_and_a_failure_between_its_chunks(self):
        proxy = self.own_app().proxy()
        self.fault_in_chunks(proxy, LOSE, None, (500, {}, {"error": "broken", "code": "internal"}),
                             None, LOSE)
        self.app.work(proxy)
        flow = self.submit(children("rows", 1010, shrinks=True, outcomes=True))
        self.assertEqual(flow.result(), [list(range(0, 2020, 2))])
        self.assertIn("broken", flow.status()["lastError"])
        self.assert_each_row_ran_once(flow, 1010)

    @slow
    def test_a_list_that_its_children_shorten_outlasts_a_kill_between_its_chunks(self):
        self.own_app(leaseTime=2)
        flow, proxy = self.submit(children("files", 2000, shrinks=True)), self.app.proxy()
        self.fault_in_chunks(proxy, None, *[(503, {}, {})] * 1000)
        killed = self.app.work(proxy)
        eventually(lambda: any(body.get("first") for body in proxy.bodies("steps")))
        killed.kill()
        self.assertEqual(flow.find("row"), [])
        self.app.broker.configure(flow.queue, ordering="none", leaseTime=600)
        self.app.work()
        self.assertEqual(flow.result(), [[2000, 2000, 0]])
        self.assert_each_row_ran_once(flow, 2000)

    def test_an_id_in_use_in_a_later_chunk_leaves_no_child(self):
        holder = self.submit(wait("never"))
        flow = self.submit(children("rows", 1100, childOptions={1050: {"jobId": holder.id}}))
        self.assertIn(holder.id, flow.error())
        self.assertEqual(self.submit(children("later", 1)).result(), [[1, 1, 0]])
        self.assertEqual(flow.find("row"), [])

    def test_a_fan_out_that_a_proxy_finds_too_large_is_split(self):
        proxy = self.own_app().proxy()
        proxy.inject("steps", itertools.repeat(
            lambda body: (413, {}, "too large") if len(body) > 2000 else None))
        self.app.work(proxy)
        self.assertEqual(self.submit(children("rows", 21)).result(), [[21, 21, 0]])

    def test_the_missing_queue_of_a_child_is_created_as_declared_and_stays_encrypted(self):
        app = self.own_app(retryLimit=0, ttl=60, encryptionEnabled=True)
        other = app.queue + "-other"
        app.tasks["row"] = {"queue": other}
        app.settings["queues"] = {other: {"maxInFlight": 2}}
        app.work(queues=[app.queue])
        self.submit(children("rows", 1)).suspended("rows")
        options = app.broker.options(other)
        expected = {"maxInFlight": 2, "retryLimit": 9, "leaseTime": 30, "encryptionEnabled": True}
        self.assertEqual({key: options[key] for key in expected}, expected)
        self.assertNotEqual(options["ttl"], 60)
