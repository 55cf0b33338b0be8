"""Messages, single children, long waits, and the races in which they take part."""
import uuid

from harness.flows import Flow, FlowScenario, also
from harness.programs import (
    DAY, attempt, children, choose, every, first, invoke, loop, nap, progress, race, receive,
    sleep, step, wait,
)
from support.waiting import eventually

YEAR = 365 * DAY


class Wakes(FlowScenario):
    def test_a_wake_reads_the_results_of_earlier_invokes_with_its_steps(self) -> None:
        self.own_app().work(proxy := self.app.proxy())
        self.assertEqual(self.submit(loop(12, invoke("a"))).result(), [[[2]] * 12])
        self.assertLessEqual(sum("/children?" in path for path in proxy.paths), 12)

    def test_a_wake_does_not_download_the_unread_messages(self) -> None:
        self.own_app().work(proxy := self.app.proxy())
        flow = self.submit(wait("go"), receive("next", "add"), nap())
        flow.suspended("go")
        for n, topic in enumerate(["add", "add", "pay"]):
            flow.call("send", topic, n)
        flow.signal("go")
        eventually(lambda: self.app.broker.job(flow.queue, flow.id)["unreadMessages"] == 2)
        [path] = {path for path in proxy.paths if f"{flow.id}/steps" in path}
        listing = self.app.broker.call(path.removeprefix("/api/v1/"))
        self.assertEqual((listing["unread"], listing.get("messages")), ({"add": 1, "pay": 1}, None))


@also(plain=True, captured=True)
class Sequences(FlowScenario):
    def test_each_message_is_received_once_and_in_order(self) -> None:
        for task in ("workflow", "task"):
            flow = self.submit(loop(3, receive("next", ["add", "remove"])), receive("end", "pay"),
                               attempt([receive("none", "add", 0)]), task=task)
            for n, topic in enumerate(["pay", "remove", "add"]):
                flow.call("send", topic, n)
            flow.suspended("next.2")
            flow.call("send", "remove", 3)
            self.assertEqual(flow.result(), [[[["remove", 1]], [["add", 2]], [["remove", 3]]],
                                             ["pay", 0], ["caught", "StepTimeoutError", []]])

    def test_invoke_returns_the_result_of_its_child_or_raises_its_error(self) -> None:
        flow = self.submit(invoke("a"), invoke("b", dead=[1]))
        self.assertRegex(flow.error(), "PermanentError: a bad row")
        self.assertEqual((flow.status()["failedStep"], len(flow.find("failed"))), ("b", 1))
        flow.open("fixed")
        flow.call("retry", children=True)
        self.assertEqual((flow.result(), len(flow.find("row", name="a"))), ([2, 2], 1))

    def test_the_error_of_a_child_keeps_its_class_and_attributes_and_is_not_retried(self) -> None:
        card = invoke("pay", task="untracked", program=[step("card", then="declined")])
        nested = invoke("pay", task="workflow", program=[card])
        for task, child in (("workflow", card), ("task", card), ("workflow", nested)):
            flow = self.submit(child, task=task)
            self.assertIn("card#4", flow.error())
            self.assertEqual((flow.status()["failedStep"], len(flow.find("failed"))), ("pay", 1))
        flow = self.submit(attempt([nested], [step("wallet")], catches="declined"), nap())
        self.assertEqual(flow.wake().result()[0], ["caught", "Declined card#4 402", ["wallet#1"]])

    def test_a_cancelled_child_has_no_error_of_its_own(self) -> None:
        child = Flow(self.app, uuid.uuid4().hex)
        flow = self.submit(attempt([
            invoke("a", task="task", program=[nap()], childOptions={1: {"jobId": child.id}})]))
        child.wait("ended")
        child.call("cancel")
        self.assertEqual(flow.result()[0][1], "ChildFailedError cancelled")

    def test_invoke_has_a_timeout_and_gets_the_result_of_an_untracked_task(self) -> None:
        slow = invoke("a", task="task", program=[nap()], options={"timeoutMs": 1})
        self.assertEqual(self.submit(attempt([slow])).result()[0][1], "StepTimeoutError")
        flow = self.submit(invoke("a", task="untracked", program=[step("s")]))
        self.assertEqual(flow.result(), [["s#1"]])

    def test_a_replay_writes_no_old_progress(self) -> None:
        flow = self.submit(progress(1), step("a", body=[progress(2)]), wait("first"),
                           wait("second"), progress(3))
        flow.suspended("first")
        flow.signal("first")
        self.assertEqual(flow.suspended("second")["progress"], 2)
        flow.signal("second")
        self.assertEqual(flow.finished("completed")["progress"], 3)


class AtMostOnce(FlowScenario):
    def test_a_task_that_has_received_a_message_goes_on_and_does_not_start_twice(self) -> None:
        self.own_app().tasks["task"].update(atMostOnce=True, retries=0)
        flow = self.submit(receive("order", "pay"), step("card", "halt"), task="task")
        worker = self.app.work(graceMs=0)
        flow.suspended()
        flow.call("send", "pay", 1)
        flow.wait("ran")
        worker.stop()
        self.app.work()
        self.assertIn("at most once", flow.error())


class Years(FlowScenario):
    captured = True

    def test_a_sleep_may_last_ten_years_and_a_wait_lasts_90_days_by_default(self) -> None:
        sleeping, waiting = self.app.submit_all([[sleep("a", 10 * YEAR)], [wait("a")]])
        self.app.run()
        self.app.skip(90 * DAY)
        self.assertEqual([each.status()["state"] for each in (sleeping, waiting)],
                         ["scheduled", "dead"])
        self.app.skip(10 * YEAR - 90 * DAY)
        sleeping.result()


@also(captured=True)
class Races(FlowScenario):
    def test_a_receive_that_has_lost_a_race_takes_no_message(self) -> None:
        flow = self.submit(first("race", a=[receive("lost", "vote")], b=[wait("remind")]),
                           step("mail", "declined", retries=1, backoffMs=[900] * 2),
                           receive("first", "vote"), nap(), receive("second", "vote"))
        flow.suspended()
        flow.signal("remind")
        for n in (1, 2):
            flow.call("send", "vote", n)
        self.assertEqual(flow.wake().result()[2:], [["vote", 1], None, ["vote", 2]])

    def test_the_loser_takes_no_message_while_the_job_only_waits(self) -> None:
        for task in ("workflow", "task"):
            flow = self.submit(first("race", a=[receive("lost", "vote")], b=[wait("remind")]),
                               nap(), receive("next", "vote", 0), task=task)
            flow.signal("remind")
            flow.wait("reached", name="nap")
            for n in (1, 2):
                flow.call("send", "vote", n)
            self.assertEqual(flow.wake().result()[2], ["vote", 1])
            self.assertEqual([each["value"] for each in flow.call("unread")], [2])

    def test_a_receive_can_win_against_a_branch_with_many_steps_and_waits(self) -> None:
        years = loop(3, step("bill"), wait("year"))
        flow = self.submit(first("race", end=[receive("end", "cancel")], years=[years]))
        flow.signal("year.0")
        flow.wait("reached", name="year.1")
        flow.call("send", "cancel", "now")
        self.assertEqual(flow.result(), [["end", [["cancel", "now"]]]])

    def test_receives_of_one_topic_that_are_all_awaited_each_get_a_message(self) -> None:
        flow = self.submit(every("all", a=[receive("a", "vote")],
                                 b=[step("s"), receive("b", "vote")]))
        flow.suspended()
        for n in (1, 2):
            flow.call("send", "vote", n)
        self.assertEqual(flow.result(), [{"a": [["vote", 2]], "b": ["s#1", ["vote", 1]]}])

    def test_a_branch_that_reads_or_reports_keeps_its_win_after_the_deadline(self) -> None:
        for pay in ([step("pay"), progress(3)], [children("pay", 1, outcomes=True)],
                    [invoke("pay")]):
            flow = self.submit(choose(race(pay, [sleep("deadline", DAY)]),
                                      {0: [step("ship")], 1: [step("refund")]}), nap())
            flow.wait("reached", name="nap")
            flow.suspended()
            flow.signal("deadline")
            self.assertEqual(flow.wake().result()[0][1], ["ship#1"])

    def test_a_deadline_fires_beside_a_step_that_keeps_postponing(self) -> None:
        for delay in (1, DAY):
            flow = self.submit(race([step("poll", then="postpone", postponeMs=delay)],
                                    [sleep("deadline", 100)]))
            self.assertEqual(flow.result(), [[1, [None]]])
