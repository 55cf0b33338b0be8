"""Steps, failures and waits, as a handler's author sees them. Most run in the test mode too."""
import time

from harness.flows import RETRIES, FlowScenario, also
from harness.programs import (
    DAY, HOUR, attempt, bug, children, choose, collect, hold, limit, loop, mark, nap, nest,
    progress, race, sleep, step, together, version, wait,
)
from harness.scenario import LANGUAGE, only
from support.runner import slow

MIB = 2**20
BOTH = ("workflow", "task")


@also(plain=True, captured=True)
class Failures(FlowScenario):
    def test_a_retry_skips_saved_steps_and_every_attempt_gets_their_json_form(self):
        for task in BOTH:
            first = self.submit(step("a", "native"), task=task)
            second = self.submit(step("a", "native"), bug("once"), progress(2), task=task)
            self.assertEqual([first.result()[0], second.result()[0]], [[1, 2]] * 2)
            self.assertEqual((second.effects(), second.status()["progress"]), (["a"], 2))

    def test_a_replay_takes_the_branch_of_a_caught_failure(self):
        pay = attempt([step("card", "declined")], [step("wallet")])
        for task in BOTH:
            flow = self.submit(pay, nap(), step("ship"), task=task).wake()
            self.assertEqual(flow.result()[0][2], ["wallet#1"])
            self.assertEqual(flow.effects(), ["card", "wallet", "ship"])

    def test_a_saved_failure_keeps_its_class_message_and_attributes(self):
        flow = self.submit(attempt([step("card", "declined")], [], "declined"), nap())
        flow.wake().result()
        self.assertEqual([each["error"] for each in flow.find("caught")],
                         ["Declined card#1 402"] * 2)

    def trip(self, **options):
        return self.submit(step("hotel"), attempt(
            [step("flight", "declined")], [step("undo hotel")], rethrow=True), **options)

    def test_a_workflow_dies_after_its_compensation_until_an_operator_forgets_it(self):
        flow = self.trip()
        self.assertIn("flight#1", flow.error())
        self.assertEqual((flow.status()["failedStep"], len(flow.find("began"))), ("flight", 1))
        flow.call("retry")
        self.assertIn("flight#1", flow.error())
        self.assertEqual(flow.try_call("retry", forget=["unknown"])["status"], 400)
        flow.call("retry", forget=["hotel", "flight", "undo hotel"])
        self.assertEqual(flow.result(), ["hotel#2", ["ok", ["flight#2"]]])
        self.assertEqual(flow.effects(), ["hotel", "flight", "undo hotel", "hotel", "flight"])

    def test_a_job_that_waits_for_a_signal_cannot_forget_a_step(self):
        flow = self.submit(step("a"), wait("go"))
        flow.suspended("go")
        self.assertEqual(flow.try_call("retry", forget=["a"])["status"], 409)

    def test_a_task_forgets_an_uncaught_failure_and_is_retried(self):
        flow = self.trip(task="task")
        flow.result()
        self.assertEqual(flow.effects(), ["hotel", "flight", "undo hotel", "flight"])

    def test_a_task_dies_if_its_error_does_not_wrap_the_caught_failures(self) -> None:
        notify = collect(*(step(name, "declined") for name in "abcde"), step("f"))
        flow = self.submit(notify, task="task")
        self.assertIn("some failed", flow.error())
        # In TypeScript, each retry forgets the last failure that the attempt has replayed.
        self.assertEqual("".join(flow.effects()), "abcdef" if LANGUAGE == "python" else "abcdefed")

    def test_a_task_forgets_all_the_failures_that_its_error_wraps_and_no_other(self) -> None:
        pay = attempt([step("card", "declined")], [step("wallet")])
        for wraps in ("group", "data"):
            notify = collect(*(step(name, "declined") for name in "abc"), step("d"), wraps=wraps)
            flow = self.submit(pay, notify, task="task")
            flow.result()
            self.assertEqual(flow.effects(), ["card", "wallet", *"abcdabc"])
            self.assertEqual(len(flow.find("began")), 2)

    def test_a_new_step_renews_the_retries_of_a_workflow_and_not_those_of_a_task(self):
        six = loop(6, step("flaky", "declined"))
        self.assertEqual(self.submit(six).result(), [[[f"flaky.{n}#2"] for n in range(6)]])
        self.assertIn(f"flaky.{RETRIES}#1", self.submit(six, task="task").error())
        hopeless = self.submit(step("a"), step("b", then="declined"))
        self.assertIn(f"b#{RETRIES + 1}", hopeless.error())

    def test_no_step_starts_after_one_that_could_not_be_saved(self):
        for task in BOTH:
            flow = self.submit(attempt([step("card", "unstorable")], [step("wallet")]), nap(),
                               task=task)
            self.assertIn("cannot be stored", flow.error())
            self.assertEqual(flow.effects(), ["card"])

    def test_a_step_is_retried_alone_before_the_handler_sees_its_failure(self):
        flow = self.submit(step("a", "declined", "declined", retries=2),
                           attempt([step("b", then="declined", retries=2)]),
                           attempt([step("c", "permanent", retries=2)]))
        self.assertEqual(flow.result(), ["a#3", ["caught", "Declined b#3 402", []],
                                         ["caught", "PermanentError c#1", []]])
        self.assertEqual(len(flow.find("began")), 1)

    def test_a_postponed_step_enters_no_catch_and_uses_no_retry(self):
        flow = self.submit(attempt([step("a", *["postpone"] * (RETRIES + 2))], [step("b")]))
        self.assertEqual(flow.result(), [["ok", [f"a#{RETRIES + 3}"]]])
        self.assertEqual(flow.find("caught"), [])

    def test_a_step_is_postponed_without_ending_the_step_around_it(self):
        inner = attempt([step("a", "postpone", "postpone")], [step("b")])
        flow = self.submit(nest("outer", mark("effect"), inner))
        self.assertEqual(flow.result(), [[None, ["ok", ["a#3"]]]])
        self.assertEqual((len(flow.find("marked")), flow.find("caught")), (1, []))

    def test_a_long_back_off_in_a_step_keeps_the_worker(self):
        inner = step("a", "declined", retries=1, backoffMs=[1500] * 2)
        for flow in [self.submit(nest("outer", mark("effect"), inner), task=task) for task in BOTH]:
            self.assertEqual(flow.result(), [[None, "a#2"]])
            self.assertEqual(len(flow.find("marked")), 1)

    def test_a_replay_that_leaves_the_branch_of_a_failure_runs_nothing_new(self):
        flow = self.submit(
            attempt([step("card", "declined")], [version([step("wallet")], [step("voucher")])]),
            wait("go"))
        flow.suspended("go")
        flow.open("deployed")
        flow.signal("go")
        self.assertIn("put any new step behind wallet", flow.code_error())
        self.assertEqual(flow.effects(), ["card", "wallet"])
        flow.call("cancel")

    def test_a_cancelled_job_stops_at_its_next_step(self):
        for task in BOTH:
            flow = self.submit(attempt([step("a", "cancel")], [step("b")]), step("c"), task=task)
            flow.finished("cancelled")
            self.assertEqual(flow.effects(), ["a"])
            self.assertEqual(flow.wait("ended")[0]["interruption"], "cancelled")


@also(plain=True, captured=True)
class Waits(FlowScenario):
    def test_a_signal_may_come_before_its_wait_or_after_it(self):
        for task in BOTH:
            flow = self.submit(wait("late"), wait("early/é"), attempt([wait("never", 1)]),
                               task=task)
            self.assertEqual([flow.signal("early/é", n) for n in (1, 2)], [True, False])
            status = flow.suspended("late")
            self.assertEqual((status["state"], status["suspended"]), ("scheduled", True))
            self.assertTrue(flow.signal("late", "ada"))
            self.assertEqual(flow.result(), ["ada", 1, ["caught", "StepTimeoutError", []]])
            self.assertEqual({each["attempt"] for each in flow.find("began")}, {1})
            self.assertEqual(flow.try_call("signal", "after")["status"], 409)
        flow.id = "unknown"
        self.assertEqual(flow.try_call("signal", "a")["error"], "JobNotFoundError")

    def test_a_wait_enters_no_catch_and_middleware_sees_no_failure(self):
        order = attempt([step("charge"), nap(), step("ship")], [step("refund")], rethrow=True,
                        always=[step("tidy")])
        for task in BOTH:
            flow = self.submit(order, task=task).wake()
            flow.result()
            self.assertEqual(flow.effects(), ["charge", "ship", "tidy"])
            self.assertEqual(flow.find("caught"), [])
            self.assertEqual([each.get("error") for each in flow.find("ended")], [None, None])

    def test_a_step_of_a_workflow_cannot_wait_and_nothing_catches_that_error(self):
        for inner in (wait("w"), sleep("w", 0), wait("w", DAY, ["a", "b"]), children("w", 1)):
            outer = nest("outer", mark("effect"), attempt([inner], [step("fallback")]))
            flow = self.submit(attempt([outer], [step("refund")]))
            self.assertIn("step outer cannot wait for w", flow.error())
            self.assertEqual([len(flow.find(each)) for each in ("marked", "caught", "ran", "row")],
                             [1, 0, 0, 0])

    def test_a_task_suspends_whatever_its_handler_catches_returns_or_raises(self):
        inner = attempt([wait("a")], [], "everything")
        flow = self.submit(attempt([nest("outer", inner)], [step("fallback")], "everything"),
                           attempt([wait("b")], [bug("hidden")], "everything"),
                           attempt([wait("c")], [], "everything"), task="task")
        for name in "abc":
            flow.suspended(name)
            flow.signal(name, name.upper())
        self.assertEqual(flow.result(), [["ok", [[["ok", ["A"]]]]], ["ok", ["B"]], ["ok", ["C"]]])
        self.assertEqual(flow.effects(), [])
        self.assertEqual([each.get("error") for each in flow.find("ended")], [None] * 4)
        self.assertEqual({each["failures"] for each in flow.find("began")}, {0})

    def test_a_task_may_repeat_an_invalid_sleep_with_another_duration(self) -> None:
        flow = self.submit(attempt([sleep("nap", -1)], [nap()]), step("a"), task="task")
        self.assertEqual(flow.wake().result()[1], "a#1")
        self.assertRegex(flow.find("caught")[0]["error"], "^StepError")

    def test_the_first_of_several_signals_ends_a_wait_and_cannot_be_taken_again(self):
        flow = self.submit(wait("verdict", DAY, ["approved", "rejected"]), wait("rejected"))
        flow.suspended("verdict")
        flow.signal("rejected", "too dear")
        self.assertRegex(flow.error(), "StepError.*has taken the signal rejected; use messages")
        flow = self.submit(wait("verdict", DAY, ["approved", "rejected"]))
        flow.signal("rejected", "too dear")
        self.assertEqual(flow.result(), [["rejected", "too dear"]])

    def test_a_signal_ends_a_sleep_but_never_stands_in_for_a_step_or_a_join(self):
        for task in BOTH:
            flow = self.submit(sleep("start", DAY), step("charge"), children("rows", 1), task=task)
            for name in ("charge", "rows", "start"):
                flow.signal(name, "forged")
            self.assertEqual(flow.result(), [None, "charge#1", [1, 1, 0]])

    def test_a_wait_never_takes_the_value_of_a_step(self):
        flow = self.submit(step("a"), attempt([wait("any", 1, ["a"])]))
        self.assertEqual(flow.result()[1], ["caught", "StepTimeoutError", []])

    def test_a_sleep_until_a_time_goes_on_when_that_time_has_passed(self):
        flow = self.submit(sleep("past", until=0),
                           version([sleep("until", DAY)], [sleep("until", at=0)]),
                           sleep("future", until=time.time() * 1000 + 60 * DAY))
        flow.suspended("until")
        flow.open("deployed")  # the duration that the handler computes is now negative
        flow.signal("until")
        flow.suspended("future")

    def test_a_retry_restarts_the_wait_whose_timeout_has_killed_the_job(self):
        for task in BOTH:
            flow = self.submit(step("ask"), wait("approved", 1), step("ship"), task=task)
            self.assertIn("approved", flow.error())
            self.assertTrue(flow.signal("approved", "late"))
            flow.call("retry")
            self.assertEqual(flow.result(), ["ask#1", "late", "ship#1"])

    def test_a_signal_after_the_deadline_ends_a_wait_unless_its_timeout_is_recorded(self) -> None:
        if not self.captured or self.plain:
            self.skipTest("only the test mode can skip time, and only async handlers have branches")
        suspended = self.submit(attempt([wait("a", HOUR)]))
        dead = self.submit(together([wait("a", HOUR)], [nap(), bug("once", fatal=True)]))
        suspended.suspended()
        dead.signal("nap")
        dead.error()  # nothing records the timeout of a dead job
        self.app.client.capture("skip", ms=2 * HOUR)
        self.assertEqual([each.signal("a", "late") for each in (suspended, dead)], [False, True])
        dead.call("retry")
        self.assertEqual(suspended.result(), [["caught", "StepTimeoutError", []]])
        self.assertEqual(dead.result()[0][0], ["late"])

    def test_a_timeout_stands_once_a_step_has_been_saved_after_it(self):
        flow = self.submit(attempt([wait("approved", 1)], [step("refund")], rethrow=True),
                           step("ship"))
        flow.error()
        flow.signal("approved")
        flow.call("retry")
        flow.error()
        self.assertEqual(flow.effects(), ["refund"])

    def test_a_job_that_ends_without_reaching_a_saved_step_logs_its_name(self):
        name = f"old name {time.time_ns()}"
        flow = self.submit(nest("outer", step(f"inner {name}")),
                           version([step(name)], [step("new name")]), wait("go"))
        flow.suspended("go")
        flow.open("deployed")
        flow.signal("go")
        flow.result()
        self.app.events.wait_for_log(name)
        [warning] = [each for each in self.app.events.find("log") if name in each["text"]]
        self.assertTrue(warning["warning"])
        self.assertNotIn("inner", warning["text"])


@also(plain=True, captured=True)
class Limits(FlowScenario):
    def test_a_misuse_makes_a_dead_letter_with_a_clear_error(self):
        cases = [
            ("name a is used twice", [step("a"), sleep("a", 1)]),
            ("name of a step must have", [step("\n")]),
            (f"step a cannot be stored.*{MIB + 1} bytes.*{MIB}", [step("a", size=MIB - 1)]),
            ("must be from 0", [sleep("a", 3661 * DAY)]),
            ("must be from 0", [sleep("a", -1)]),
            ("ten years", [sleep("a", until=time.time() * 1000 + 3800 * DAY)]),
            ("a child must be", [children("a", 1, invalid=True)]),
        ]
        for text, program in cases:
            flow = self.submit(*program)
            self.assertRegex(flow.error(), text)
            self.assertEqual(len(flow.find("began")), 1, text)

    def test_a_step_holds_a_mebibyte(self):
        self.assertEqual(self.submit(step("a", size=MIB - 2), nap()).wake().result()[0], MIB - 2)

    def test_a_job_of_an_ordered_queue_cannot_wait(self):
        self.assertRegex(self.submit(nap(), task="ordered").error(), "nap.*order")

    def test_a_delay_of_a_year_is_rejected(self):
        [sent] = self.app.client.send(
            [{"task": "task", "args": {"program": []}, "delayMs": 365 * DAY}])
        self.assertIn("delay", sent["text"])

    def test_an_untracked_job_has_no_steps(self):
        for operation in (step("a"), progress(1)):
            [failed] = self.submit(operation, task="untracked").wait("failed")
            self.assertRegex(failed["error"], "StepError.*tracked job")


class ManySteps(FlowScenario):
    captured = True

    def test_a_step_beyond_the_limit_is_rejected_before_it_runs(self):
        flow = self.submit(together(*([step(f"{n}")] for n in range(990))), loop(11, step("more")))
        self.assertRegex(flow.error(), "1,?000")
        self.assertEqual(len(flow.effects()), 1000)


@slow
class ManyStepsWithABroker(ManySteps):
    captured = False


@also(captured=True)
class Branches(FlowScenario):
    def test_running_steps_are_saved_when_the_handler_fails_and_no_other_starts(self):
        for task in BOTH:
            flow = self.submit(together([step("charge", gate="failed"), step("next")],
                                        [step("flaky", "declined", gate="charge")]), task=task)
            self.assertEqual(flow.result(), [[["charge#1", "next#1"], ["flaky#2"]]])
            self.assertEqual(flow.find("ran", name="next")[0]["at"], flow.find("began")[1]["at"])

    def test_a_failure_reaches_the_handler_before_another_step_could_save_it(self):
        deep = together([together([step("flaky", "declined")], [step("quick")])], [step("other")])
        flow = self.submit(together([deep], [step("a")], [mark("busy"), loop(5, step("b"))]))
        flow.result()
        self.assertEqual(flow.effects().count("flaky"), 2)

    def test_a_workflow_is_not_suspended_during_the_io_of_a_step(self):
        io = [mark("effect"), hold("done")]
        for body in ([together([wait("w")], io)], [race([wait("w")], [sleep("z", 0)]), *io]):
            flow = self.submit(nest("outer", *body))
            self.assertIn("step outer cannot wait for w", flow.error())
            self.assertEqual(len(flow.find("began")), 1)
            flow.open("done")

    def test_a_wait_does_not_interrupt_a_step_that_has_steps(self):
        for task in BOTH:
            inner = step("a", "declined", retries=1, backoffMs=[20, 20], delayMs=20)
            outer = nest("outer", mark("effect"), together([inner], [hold("b")]))
            flow = self.submit(together([outer], [hold("a"), step("b")], [nap()]), task=task)
            flow.wake().result()
            self.assertEqual(len(flow.find("marked")), 1)

    def test_a_step_finishes_the_retries_of_its_steps_when_the_handler_fails(self):
        for task in BOTH:
            inner = step("a", "declined", retries=1, backoffMs=[20, 20], gate="failed")
            flow = self.submit(together([nest("outer", mark("effect"), inner)],
                                        [step("flaky", "declined", gate="a")]), task=task)
            flow.result()
            self.assertEqual(len(flow.find("marked")), 1)

    def test_a_step_beside_a_wait_is_saved_and_the_step_of_a_task_may_wait(self):
        flow = self.submit(together(
            [step("a", delayMs=20)], [wait("w")], [nest("b", wait("in b"))],
            [nest("c", wait("in c"))], [step("d", delayMs=1)]), task="task")
        flow.suspended()
        for name in ("w", "in b", "in c"):
            flow.signal(name)
        flow.result()
        self.assertEqual(flow.effects(), ["a", "d"])

    def test_the_step_of_a_task_may_end_while_a_step_in_it_still_waits(self):
        flow = self.submit(nest("outer", race([nest("inner", nap())], [step("a")])), step("b"),
                           task="task")
        self.assertEqual(flow.result(), [[[1, ["a#1"]]], "b#1"])

    def test_the_waiting_step_of_a_task_is_left_alone_when_the_handler_fails(self):
        flow = self.submit(together(
            [nest("first", attempt([nap()], always=[step("tidy")]))],
            [nest("second", wait("go")), step("last")], [step("flaky", "declined", delayMs=20)]),
            task="task")
        flow.suspended()
        self.assertEqual(flow.effects(), ["flaky", "flaky"])
        flow.signal("go")
        flow.signal("nap")
        flow.result()

    def test_the_first_event_ends_a_race_of_waits(self):
        signals = self.submit(race([wait("ok", DAY)], [wait("error", DAY)]))
        signals.suspended()
        signals.signal("error", "no")
        self.assertEqual(signals.result(), [[1, ["no"]]])
        self.assertEqual(self.submit(race([wait("ok")], [sleep("limit", 1)])).result(),
                         [[1, [None]]])

    def test_a_race_keeps_its_winner(self):
        for task in BOTH:
            winner = choose(race([step("slow", gate="second")], [step("quick")]),
                            {0: [step("first")], 1: [step("second")]})
            flow = self.submit(winner, nap(), task=task).wake()
            self.assertEqual(flow.result()[0], [[1, ["quick#1"]], ["second#1"]])
            self.assertEqual(flow.effects(), ["slow", "quick", "second"])

    def test_a_race_inside_a_step_keeps_a_winner_that_reports_progress(self):
        for task in BOTH:
            winner = choose(race([step("slow", gate="second")], [step("quick"), progress(3)]),
                            {0: [step("first")], 1: [step("second")]})
            flow = self.submit(step("outer", body=[winner, bug("once")]), task=task)
            self.assertEqual(flow.result()[0][0], [[1, ["quick#1", None]], ["second#1"]])
            self.assertNotIn("first", flow.effects())

    def test_a_wait_ends_while_a_step_runs_beside_it(self):
        flow = self.submit(race([step("slow", gate="after")], [wait("stop", DAY)]), step("after"))
        flow.signal("stop", 1)
        self.assertEqual(flow.result(), [[1, [1]], "after#1"])

    @only("python")
    def test_a_step_that_the_handler_cancels_is_abandoned(self):
        for task in BOTH:
            flow = self.submit(race([step("card", "halt")], [step("timer", gate="card")],
                                    cancel=True),
                               limit(20, step("voucher", "halt")), step("wallet"), nap(),
                               task=task).wake()
            self.assertEqual(flow.result()[1], "gave up")
            # On a busy machine, the limit can end before the voucher's function starts.
            self.assertIn(flow.effects(), [["card", "timer", "voucher", "wallet"],
                                           ["card", "timer", "wallet"]])


class TimeInTheTestMode(FlowScenario):
    captured = True

    def test_sleeps_that_begin_together_take_as_long_as_the_longest(self):
        flow = self.submit(together(*([sleep(f"{n}", n * HOUR)] for n in (4, 1, 2))))
        self.app.run()
        for _ in range(4):
            self.assertEqual(flow.status()["state"], "scheduled")
            self.app.skip(HOUR)
        self.assertEqual(flow.status()["state"], "completed")

    def test_skipped_time_ends_sleeps_and_timeouts(self):
        program = [step("once"), progress(1), wait("approved", 3 * DAY), sleep("rest", 30 * DAY)]
        approved, ignored = self.app.submit_all([program] * 2, "task")
        self.assertRegex(approved.try_call("result")["text"], "waits for approved|still scheduled")
        self.assertEqual([approved.signal("approved", n) for n in "ab"], [True, False])
        self.app.run()
        self.app.client.capture("skip", ms=29 * DAY)
        failure = self.app.client.capture("run", throwOnFailure=True)
        self.assertEqual(failure.get("cause", failure["error"]), "StepTimeoutError")
        self.assertEqual((approved.status()["waitsFor"], ignored.status()["state"]),
                         ("rest", "dead"))
        self.app.client.capture("skip", ms=DAY)
        self.assertEqual(approved.call("result"), ["once#1", None, "a", None])
        self.assertEqual(approved.status()["progress"], 1)


class TimeWithABroker(FlowScenario):
    def pending(self, flow):
        return self.app.broker.steps(flow.queue, flow.id)["pending"]

    def test_each_deadline_is_fixed_when_its_wait_is_first_reached(self):
        flow = self.submit(together([sleep("long", 4 * HOUR)], [wait("a"), wait("b")]))
        flow.suspended()
        [first] = [each["deadline"] for each in self.pending(flow) if each["name"] == "long"]
        flow.signal("a")
        flow.wait("reached", name="b")
        flow.suspended()
        self.assertEqual(
            [each["deadline"] for each in self.pending(flow) if each["name"] == "long"], [first])

    def test_a_long_back_off_suspends_the_job(self):
        flow = self.submit(step("a", "declined", retries=1, backoffMs=[HOUR, HOUR]))
        self.app.until(lambda: flow.status()["suspended"])
        self.assertEqual([(each["name"], each["attempts"]) for each in self.pending(flow)],
                         [("a", 1)])

    @slow
    def test_the_attempts_of_a_step_are_counted_across_suspensions(self):
        flow = self.submit(attempt([step("a", then="declined", retries=2, backoffMs=[2500] * 2)]))
        self.assertEqual(flow.result(), [["caught", "Declined a#3 402", []]])
