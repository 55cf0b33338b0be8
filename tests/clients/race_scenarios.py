"""`job.race`."""
from harness.flows import Flow, FlowScenario, also
from harness.programs import (
    DAY, attempt, bug, children, first, invoke, loop, nap, receive, sleep, step, wait,
)
from harness.scenario import only

UNREAD = receive("late", "vote", 0)


@also(plain=True, captured=True)
class Races(FlowScenario):
    def test_a_loser_takes_no_message_however_it_is_nested(self) -> None:
        loser = [receive("early", "vote"), step("never")]
        for branch in (loser, [attempt(loser)], [first("inner", a=loser, b=[sleep("long", DAY)])]):
            flow = self.submit(first("race", vote=branch, go=[wait("go")]), nap(), UNREAD)
            flow.suspended()
            flow.signal("go", 1)
            flow.suspended("nap")
            flow.call("send", "vote", "yes")
            self.assertEqual(flow.wake().result(), [["go", [1]], None, ["vote", "yes"]])
            self.assertEqual(flow.effects(), [])

    def test_only_the_winner_takes_one_of_two_waiting_messages(self) -> None:
        flow = self.submit(
            nap(), loop(2, first("race", a=[receive("a", "a")], b=[receive("b", "b")])))
        flow.call("send", "a", 1)
        flow.call("send", "b", 2)
        self.assertCountEqual(flow.wake().result()[1], [[["a", [["a", 1]]]], [["b", [["b", 2]]]]])

    def test_the_winner_stays_through_replays_and_retries(self) -> None:
        flow = self.submit(
            first("race", a=[step("one"), wait("a"), step("never")], b=[wait("b"), step("two")]),
            nap(), bug("once"))
        flow.suspended()
        flow.signal("b", 2)
        flow.suspended("nap")
        flow.signal("a", 1)
        self.assertEqual(flow.wake().result()[0], ["b", [2, "two#1"]])
        self.assertEqual(flow.effects(), ["one", "two"])

    def test_an_error_ends_the_race_and_withdraws_the_others(self) -> None:
        racing = first("race", a=[receive("early", "vote")], b=[step("card", then="declined")])
        flow = self.submit(attempt([racing]), nap(), UNREAD)
        flow.suspended("nap")
        flow.call("send", "vote", 1)
        self.assertEqual(flow.wake().result(),
                         [["caught", "Declined card#1 402", []], None, ["vote", 1]])
        self.assertEqual(flow.effects(), ["card"])

    def test_a_child_can_win_in_a_workflow_and_in_a_task(self) -> None:
        for task in ("workflow", "task"):
            flow = self.submit(first("race", a=[sleep("day", DAY)], b=[invoke("row")]), task=task)
            self.assertEqual(flow.result(), [["b", [2]]])

    def test_a_race_without_branches_is_an_error(self) -> None:
        self.assertIn("the race empty needs", self.submit(first("empty")).error())


@also(plain=True, captured=True)
class StoredRivals(FlowScenario):
    def test_a_stored_signal_or_message_wins_before_a_first_step_or_child(self) -> None:
        for work, stop in ((step("mail"), [wait("stop")]), (step("mail"), [receive("r", "stop")]),
                           (children("mails", 2), [wait("stop")]),
                           (step("mail"), [receive("r", "stop"), step("confirm"), step("log")])):
            flow = self.submit(nap(), first("race", work=[work], stop=stop))
            flow.call("send", "stop", 1)
            flow.signal("stop", 1)
            self.assertEqual(flow.wake().result()[1][0], "stop")
            self.assertNotIn("mail", flow.effects())
            self.assertIsNone(flow.status().get("children"))

    def test_it_wins_before_the_step_of_a_dead_job_runs_again(self) -> None:
        for task in ("workflow", "task"):
            work = [step("welcome"), step("mail", "permanent")]
            flow = self.submit(first("race", work=work, stop=[wait("stop")]), task=task)
            flow.error()
            flow.signal("stop", 1)
            flow.call("retry")
            self.assertEqual(flow.result(), [["stop", [1]]])
            self.assertEqual(flow.effects(), ["welcome", "mail"])

    def test_the_steps_after_a_message_start_although_a_rival_has_one_too(self) -> None:
        work = [receive("event", "event"), step("apply")]
        flow = self.submit(nap(), first("race", work=work, stop=[receive("stop", "stop")]))
        flow.call("send", "event", 1)
        flow.call("send", "stop", 1)
        flow.wake().result()
        self.assertEqual(flow.effects(), ["apply"])

    def wake_with_message_and_signal(self, *program: object, messages: int = 1) -> Flow:
        """Both waits of the program's race finish together, and the message is the earlier."""
        flow = self.submit(nap(), *program)
        for n in range(messages):
            flow.call("send", "event", n)
        flow.signal("stop", 1)
        return flow.wake()

    def test_a_branch_that_has_taken_a_message_runs_its_steps_and_wins(self) -> None:
        work, stop = [receive("event", "event"), step("apply"), step("confirm")], [wait("stop")]
        for race_ in first("race", work=work, stop=stop), first("race", stop=stop, work=work):
            flow = self.wake_with_message_and_signal(race_, wait("later", signals=["stop"]))
            self.assertEqual(flow.result()[1:], [["work", [["event", 0], "apply#1", "confirm#1"]],
                                                 ["stop", 1]])

    def test_each_message_of_a_stopped_loop_is_handled_or_unread(self) -> None:
        work, stop = [loop(9, receive("event", "event"), step("apply"))], [wait("stop")]
        for race_ in first("race", work=work, stop=stop), first("race", stop=stop, work=work):
            flow = self.wake_with_message_and_signal(race_, messages=3)
            self.assertEqual(flow.result()[1][0], "stop")
            unread = [each["value"] for each in flow.call("unread")]
            self.assertEqual(unread, [*range(len(flow.effects()), 3)])

    def test_a_sleep_that_is_over_does_not_keep_a_step_from_starting(self) -> None:
        flow = self.submit(first("race", work=[step("mail")], late=[sleep("deadline", 0)]))
        flow.result()
        self.assertEqual(flow.effects(), ["mail"])


@only("python")
class PlainRivals(FlowScenario):
    """Nothing else polls while the step of a plain handler runs."""

    plain = True

    def test_nothing_is_polled_between_consecutive_steps(self) -> None:
        work = [step("charge", "pause"), step("receipt")]
        flow = self.submit(first("race", work=work, stop=[wait("stop")]))
        flow.wait("ran", name="charge")
        flow.signal("stop")
        flow.open("charge#1")
        self.assertEqual(flow.result()[0][0], "work")

    def test_a_retry_starts_the_steps_after_a_message(self) -> None:
        work = [receive("event", "event"), step("apply"), step("confirm", "permanent")]
        flow = self.submit(first("race", work=work, stop=[wait("stop")]))
        flow.call("send", "event", 1)
        flow.error()
        flow.signal("stop")
        flow.call("retry")
        self.assertEqual(flow.result()[0][0], "work")
