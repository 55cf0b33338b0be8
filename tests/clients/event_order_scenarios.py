"""Waits finish in the order of their events. One table tests the broker and the test mode."""
from harness.absence import History, child, play
from harness.flows import FlowScenario, also
from harness.programs import (
    HOUR, attempt, choose, every, first, loop, receive, sleep, step, wait,
)

SOON = HOUR // 2
TIMEOUT = ["caught", "StepTimeoutError", []]
ENDED = [1, 0, 1]
VOTE = receive("vote", "vote")
CAPTURE = step("capture", delayMs=100)

# The program, its events, and its result.
HISTORIES = {
    "a child ends before a message": (
        [first("race", vote=[VOTE], child=[child("c")])], ["end c", "send vote"],
        [["child", [ENDED]]]),
    "a message comes before a child ends": (
        [first("race", child=[child("c")], vote=[VOTE])], ["send vote", "end c"],
        [["vote", [["vote", 0]]]]),
    "a child ends before a signal": (
        [first("race", go=[wait("go")], child=[child("c")])], ["end c", "signal go"],
        [["child", [ENDED]]]),
    "a child ends before a sleep": (
        [first("race", sleep=[sleep("s", SOON)], child=[child("c")])], ["end c", "hour"],
        [["child", [ENDED]]]),
    "a sleep ends before a child": (
        [first("race", child=[child("c")], sleep=[sleep("s", SOON)])], ["hour", "end c"],
        [["sleep", [None]]]),
    "a sleep ends before a message, which stays unread": (
        [first("race", vote=[VOTE], sleep=[sleep("s", SOON)]), receive("next", "vote")],
        ["hour", "send vote"], [["sleep", [None]], ["vote", 1]]),
    "the second child ends first": (
        [first("race", a=[child("a")], b=[child("b")])], ["end b", "end a"], [["b", [ENDED]]]),
    "the losing signal stays for a later wait": (
        [first("race", a=[wait("a")], b=[wait("b")]), wait("later", signals=["a"])],
        ["signal b", "signal a"], [["b", [0]], ["a", 1]]),
    "a message is in time": (
        [receive("vote", "vote", SOON)], ["send vote", "hour"], [["vote", 0]]),
    "a message is too late": (
        [attempt([receive("vote", "vote", SOON)])], ["hour", "send vote"], [TIMEOUT]),
    "a message is too late for a job that another wait has woken": (
        [every("all", go=[wait("go")], vote=[attempt([receive("vote", "vote", SOON)])])],
        ["signal go", "hour", "send vote"], [{"go": [0], "vote": [TIMEOUT]}]),
    "a child is in time": ([child("c", timeoutMs=SOON)], ["end c", "hour"], [ENDED]),
    "a child is too late": ([attempt([child("c", timeoutMs=SOON)])], ["hour", "end c"], [TIMEOUT]),
    "a second wait of a branch gets its signal before a rival's deadline": (
        [first("race", sleep=[sleep("s", SOON)], both=[wait("a"), wait("b")])],
        ["signal a", "signal b", "hour"], [["both", [0, 1]]]),
    "a wait that follows a child gets its message before a rival's deadline": (
        [first("race", sleep=[sleep("s", SOON)], both=[child("c"), VOTE])],
        ["end c", "send vote", "hour"], [["both", [ENDED, ["vote", 1]]]]),
    "the steps that handle a signal end before a later deadline": (
        [first("race", sleep=[sleep("s", SOON)], paid=[wait("paid"), CAPTURE, step("ship")])],
        ["signal paid", "hour"], [["paid", [0, "capture#1", "ship#1"]]]),
    "the steps that handle a message end before a later signal": (
        [first("race", stop=[wait("stop")], vote=[VOTE, CAPTURE, step("ship")])],
        ["send vote", "signal stop"], [["vote", [["vote", 0], "capture#1", "ship#1"]]]),
    "a loop with steps gets the messages before its deadline": (
        [first("race", sleep=[sleep("s", SOON)], votes=[loop(2, VOTE, CAPTURE)])],
        ["send vote", "send vote", "hour"],
        [["votes", [[[["vote", 0], "capture.0#1"], [["vote", 1], "capture.1#1"]]]]]),
    "a loop gets the messages before its stop signal, and no other": (
        [choose(first("race", stop=[wait("stop")], votes=[loop(9, VOTE)]),
                {"stop": [receive("next", "vote")]})],
        ["send vote", "send vote", "signal stop", "send vote"], [[["stop", [2]], [["vote", 3]]]]),
}


@also(plain=True, captured=True)
class Histories(FlowScenario):
    def check(self, is_away: bool) -> None:
        self.own_app().start()
        histories = [History(program, events) for program, events, _ in HISTORIES.values()]
        self.assertEqual(dict(zip(HISTORIES, play(self.app, histories, is_away))),
                         {name: result for name, (*_, result) in HISTORIES.items()})

    def test_with_a_worker(self) -> None:
        self.check(is_away=False)

    def test_with_a_worker_that_stays_away(self) -> None:
        self.check(is_away=True)
