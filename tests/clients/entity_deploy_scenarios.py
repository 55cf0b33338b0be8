"""Jobs that wait at a receive while a deploy changes it, and readers of an entity that closes."""
from entity_scenarios import EntityScenario
from harness.flows import FlowScenario, also
from harness.programs import DAY, attempt, first, nap, receive, sleep, step, version, wait
from histories.beginnings import ADDED, RENAMED, REPLACED
from support.waiting import eventually


def send(flow, *topics):
    for n, topic in enumerate(topics):
        flow.call("send", topic, n)


@also(plain=True, captured=True)
class Deploys(FlowScenario):
    def deploy(self, *program):
        """Returns a job that the old code has suspended, and that the new code will resume."""
        flow = self.submit(*program)
        flow.suspended()
        flow.open("deployed")
        return flow

    def rests_after(self, flow, attempts):
        flow.wait("ended", attempts)
        flow.suspended()
        self.assertEqual(len(flow.find("began")), attempts)

    def test_a_message_of_an_added_topic_is_not_overtaken(self):
        send(flow := self.deploy(*ADDED), "remove", "add")
        self.assertEqual(flow.result(), [[["remove", 0]], ["add", 1]])

    def test_a_renamed_receive_gets_the_message_that_wakes_its_job(self):
        send(flow := self.deploy(*RENAMED), "t", "t")
        self.assertEqual(flow.result(), [[["t", 0]], ["t", 1]])

    def test_a_receive_has_its_old_and_its_new_topics(self):
        for topic in ("old", "new"):
            send(flow := self.deploy(*REPLACED), "stray")
            self.rests_after(flow, 2)
            send(flow, topic)
            self.assertEqual(flow.result(), [[[topic, 0]]])

    def test_only_the_first_unread_message_of_a_topic_wakes_the_job(self):
        flow = self.deploy(receive("r", "t"))
        for topic, attempts in (("a", 2), ("a", 2), ("b", 3), ("a", 3)):
            send(flow, topic)
            self.rests_after(flow, attempts)
        send(flow, "t")
        self.assertEqual((flow.result(), len(flow.find("began"))), ([["t", 0]], 4))

    def test_no_message_wakes_a_job_that_is_not_at_a_receive(self):
        send(flow := self.deploy(nap()), "t")
        self.rests_after(flow, 1)

    def test_a_stray_message_does_not_wake_a_job_that_also_waits_for_a_signal(self):
        flow = self.deploy(first("race", message=[receive("r", "t")], stop=[wait("stop")]))
        send(flow, "stray")
        self.rests_after(flow, 1)
        flow.signal("stop", 1)
        self.assertEqual(flow.result(), [["stop", [1]]])


@also(captured=True)
class WithoutWorker(FlowScenario):
    """The job wakes, and no worker takes it yet."""

    def suspend(self, *program):
        self.own_app().start()
        worker = None if self.captured else self.app.work()
        flow = self.submit(*program)
        flow.suspended()
        if worker:
            worker.stop()
        return flow

    def pass_time(self, flow, ms):
        if self.captured:
            self.app.client.capture("skip", ms=ms)
        elif ms:
            self.app.broker.time_out(flow.queue, flow.id, "kind = 'wait'")

    def test_a_message_stays_unread_until_the_handler_takes_it(self):
        send(flow := self.suspend(receive("r", "t")), "t")
        self.pass_time(flow, 0)
        eventually(lambda: flow.status()["state"] == "waiting")
        self.assertEqual([each["value"] for each in flow.call("unread")], [0])

    def test_a_job_with_an_unread_message_leaves_its_timeout_to_the_worker(self):
        flow = self.suspend(attempt([version([receive("r", "old", DAY)],
                                             [receive("r", "new", DAY)])]))
        flow.open("deployed")
        send(flow, "new")
        self.pass_time(flow, DAY)
        if not self.captured:
            self.app.work()
        self.assertEqual(flow.result(), [["ok", [[["new", 0]]]]])

    def test_a_message_after_that_timeout_is_too_late(self):
        flow = self.suspend(attempt([receive("r", "t", DAY)]))
        send(flow, "stray")
        self.pass_time(flow, DAY)
        eventually(lambda: flow.status()["state"] == "waiting")
        send(flow, "t")
        self.assertEqual(self.result_with_worker(flow), [["caught", "StepTimeoutError", []]])

    def wake(self, *program):
        send(flow := self.suspend(*program), "t")
        self.pass_time(flow, 0)
        eventually(lambda: flow.status()["state"] == "waiting")
        return flow

    def result_with_worker(self, flow):
        if not self.captured:
            self.app.work()
        return flow.result()

    def test_a_signal_after_the_wake_stays_for_a_later_wait(self):
        flow = self.wake(first("one", message=[receive("r", "t"), step("ship")],
                               stop=[wait("a", signals=["stop"]), step("refund")]),
                         wait("b", signals=["stop"]))
        flow.signal("stop", 1)
        self.assertEqual(self.result_with_worker(flow),
                         [["message", [["t", 0], "ship#1"]], ["stop", 1]])

    def test_a_deadline_after_the_wake_does_not_beat_the_message(self):
        flow = self.wake(first("one", message=[receive("r", "t"), step("book")],
                               late=[sleep("deadline", DAY)]))
        self.pass_time(flow, DAY)
        self.assertEqual(self.result_with_worker(flow), [["message", [["t", 0], "book#1"]]])

    def test_the_next_wait_sees_an_event_after_the_wake(self):
        flow = self.wake(first("one", message=[receive("r", "t"), nap()], stop=[wait("stop")]))
        flow.signal("stop", 1)
        self.assertEqual(self.result_with_worker(flow), [["stop", [1]]])


class Retries(FlowScenario):
    def test_a_retry_does_not_overtake_the_message_that_has_woken_its_job(self):
        self.own_app().start()
        for outcome in ("declined", "postpone"):
            worker = self.app.work()
            charge = step("charge", outcome, retries=1, backoffMs=(DAY, DAY), postponeMs=DAY)
            flow = self.submit(first("one", charge=[charge], message=[receive("r", "cancel")]))
            flow.suspended()
            worker.stop()
            send(flow, "stray", "cancel")
            eventually(lambda: flow.status()["state"] == "waiting")
            self.app.broker.time_out(flow.queue, flow.id, "kind = 'attempt'")
            worker = self.app.work()
            self.assertEqual(flow.result(), [["message", [["cancel", 1]]]])
            worker.stop()


class Readers(EntityScenario):
    def test_in_the_test_mode_the_output_goes_on_with_the_successor(self):
        self.assertEqual(self.with_tasks(python="""
            from queen_broker.testing import capture
            @app.workflow(queue=queue)
            def echo():
                job = current_job()
                text = job.receive("r", "t").value
                job.step("reply", lambda: job.write(text))
            with capture(app):
                chat = app.job(queue, "j")
                for text in "abc":
                    chat.send("t", text, start=echo.call())
                print(*(each.value for each in chat.output() if each.kind == "value"), sep="\\n")
        """, typescript="""
            const echo = app.workflow('echo', { queue }, async (_, job) => {
              const { value } = await job.receive('r', 't');
              await job.step('reply', () => job.write(value));
            });
            (await import('queen-broker/testing')).capture(app);
            const chat = app.job(queue, 'j');
            for (const text of 'abc') await chat.send('t', text, { start: echo.call({}) });
            for await (const { kind, value } of chat.output())
              if (kind === 'value') console.log(value);
        """), ["a", "b", "c"])
