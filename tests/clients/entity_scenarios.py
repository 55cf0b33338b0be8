"""Continuations and start calls, from a handler and a handle."""
import re
import subprocess
import sys
from textwrap import dedent

from harness.modules import ModuleScenario
from harness.scenario import only
from support.waiting import eventually

TASKS = {"python": """
    @app.workflow(queue=queue)
    def count(n=0, to=3):
        job = current_job()
        job.step("note", lambda: emit("run", n=n, key=job.idempotency_key("note")))
        try:
            return n if n == to else job.continue_with(n=n + 1, to=to)
        except Exception:
            emit("caught")

    @app.workflow(queue=queue)
    async def beside(first=True):
        job = current_job()
        if not first:
            return (await job.receive_async("next", "t")).value
        async def work():
            await job.step_async("slow", lambda: emit("slow") or asyncio.to_thread(block, "go"))
            await job.step_async("after", lambda: emit("after"))
            await job.receive_async("rival", "t")
        await asyncio.gather(work(), job.continue_with_async(first=False))

    @app.workflow(queue=queue)
    def misuse(how):
        job = current_job()
        if how == "step":
            job.step("a", lambda: job.continue_with(how=how))
        if how == "race":
            job.race("r", {"a": lambda: job.continue_with(how=how)})
        job.continue_with(how="x" * 2**20)

    @app.task(queue=queue, track=True)
    def plain():
        current_job().continue_with()

    @app.workflow(queue=queue)
    def loop(returns=False):
        job = current_job()
        for n in range(1 if os.path.exists("shortened") else 3):
            value = job.receive(f"r{n}", "t").value
            job.step(f"s{n}", lambda: emit("got", value=value))
        returns or job.continue_with()

    @app.workflow(queue=queue)
    def stoppable():
        job = current_job()
        name, _ = job.race("r", {"message": lambda: job.receive("m", "t"),
                                 "stop": lambda: job.wait_for("stop")})
        job.step("note", lambda: emit("won", name=name))
        name == "stop" or job.continue_with()

    @app.workflow(queue=queue)
    def once():
        job = current_job()
        value = job.receive("r", "t").value
        job.step("close", lambda: emit("got", value=value) or block("go"))
""", "typescript": """
    app.workflow('count', { queue }, async ({ n = 0, to = 3 }, job) => {
      await job.step('note', () => emit('run', { n, key: job.idempotencyKey('note') }));
      try {
        return n === to ? n : await job.continueWith({ n: n + 1, to });
      } catch {
        emit('caught');
      }
    });
    app.workflow('beside', { queue }, async ({ first = true }, job) => {
      if (!first) return (await job.receive('next', 't')).value;
      const work = async () => {
        await job.step('slow', () => emit('slow') ?? wait('go'));
        await job.step('after', () => emit('after'));
        await job.receive('rival', 't');
      };
      await Promise.all([work(), job.continueWith({ first: false })]);
    });
    const misuse = app.workflow('misuse', { queue }, async ({ how }, job) => {
      if (how === 'step') await job.step('a', () => job.continueWith({ how }));
      if (how === 'race') await job.race('r', { a: () => job.continueWith({ how }) });
      await job.continueWith({ how: 'x'.repeat(2 ** 20) });
    });
    app.task('plain', { queue, track: true }, (_, job) => job.continueWith({}));
    app.workflow('loop', { queue }, async ({ returns }, job) => {
      for (let n = 0; n < (existsSync('shortened') ? 1 : 3); n++) {
        const { value } = await job.receive(`r${n}`, 't');
        await job.step(`s${n}`, () => emit('got', { value }));
      }
      if (!returns) await job.continueWith({});
    });
    app.workflow('stoppable', { queue }, async (_, job) => {
      const { name } = await job.race('r', {
        message: () => job.receive('m', 't'), stop: () => job.waitFor('stop') });
      await job.step('note', () => emit('won', { name }));
      if (name !== 'stop') await job.continueWith({});
    });
    const once = app.workflow('once', { queue }, async (_, job) => {
      const { value } = await job.receive('r', 't');
      await job.step('close', () => emit('got', { value }) ?? wait('go'));
    });
    app.workflow('forgetful', { queue }, ({ n }, job) => (n ? n : void job.continueWith({ n: 1 })));
"""}


class EntityScenario(ModuleScenario):
    def setUp(self):
        super().setUp()
        self.create_queue(retryLimit=0)

    def send(self, job, value):
        self.broker.call(self.job_path(job) + "/messages/t", {"value": value})

    def run_program(self, via=None, **sources):
        """Returns its standard output."""
        is_python = self.language == "python"
        file = self.folder / ("program.py" if is_python else "program.mjs")
        file.write_text(self.header() + sources[self.language])
        program = self.spawn([sys.executable if is_python else "node", file], via,
                             stdout=subprocess.PIPE)
        output = program.stdout.read()
        self.assertEqual(program.wait(), 0, self.log())
        return output.splitlines()

    def with_tasks(self, via=None, **sources):
        return self.run_program(via, **{name: dedent(TASKS[name]) + dedent(text)
                                        for name, text in sources.items()})


class Continuations(EntityScenario):
    def test_each_run_has_its_arguments_and_its_own_keys(self):
        for options in (), ("--processes", 1):
            worker, job = self.work(*options, **TASKS), f"j{len(options)}"
            self.enqueue("count", job)
            status = self.finished(job)
            self.assertEqual((status["result"], status["run"], status["errors"]), (3, 3, []))
            worker.terminate()
            worker.wait()
        runs = self.events.wait("run", 8)
        self.assertEqual([each["n"] for each in runs], [0, 1, 2, 3] * 2)
        self.assertEqual((len({each["key"] for each in runs}), self.events.find("caught")), (8, []))

    def test_an_endless_loop_shares_one_slot_and_can_be_cancelled(self):
        self.work("--concurrency", 1, **TASKS)
        self.enqueue("count", "endless", to=-1)
        self.events.wait("run", 5)
        self.enqueue("count", "short")
        self.assertEqual(self.finished("short")["result"], 3)
        self.broker.call(self.job_path("endless"), method="DELETE")
        self.assertEqual(self.finished("endless")["state"], "cancelled")

    def test_other_branches_finish_their_steps_and_take_no_message(self):
        self.work(**TASKS)
        self.enqueue("beside", "j")
        self.events.wait("slow")
        self.send("j", "kept")
        self.open("go")
        self.assertEqual(self.finished("j")["result"], "kept")
        self.assertEqual(len(self.events.wait("after")), 1)

    def test_a_misuse_makes_the_job_a_dead_letter(self):
        self.work(**TASKS)
        for how, error in (("step", "inside a step or a race"), ("race", "inside a step or a race"),
                           ("size", "next generation are invalid"), ("task", "only a workflow")):
            self.enqueue(*(("plain", how) if how == "task" else ("misuse", how)),
                         **({} if how == "task" else {"how": how}))
            self.assertIn(error, self.finished(how)["lastError"])

    def shorten_loop(self, handled, **args):
        """The next message wakes a job whose loop now ends after the first."""
        self.work(**TASKS)
        self.enqueue("loop", "j", **args)
        for value in range(handled):
            self.send("j", value)
        eventually(lambda: self.broker.job(self.queue, "j")["waitsFor"] == f"r{handled}")
        self.open("shortened")
        self.send("j", handled)

    def test_new_code_cannot_continue_past_a_handled_message(self):
        self.shorten_loop(2)
        self.assertIn("without the message that r1 has received", self.finished("j")["lastError"])

    def test_the_next_run_gets_a_message_that_new_code_does_not_reach(self):
        self.shorten_loop(1)
        self.assertEqual([each["value"] for each in self.events.wait("got", 2)], [0, 1])

    def test_a_job_that_completes_lists_only_the_message_that_it_has_never_seen(self):
        self.shorten_loop(2, returns=True)
        self.assertEqual(self.finished("j")["unreadMessages"], 1)
        self.wait_for_log("1 unread messages")

    def test_the_next_run_gets_a_signal_that_the_loser_of_a_race_has_not_seen(self):
        self.enqueue("stoppable", "j")
        self.send("j", 0)
        self.broker.call(self.job_path("j") + "/signals/stop", {"value": None})
        self.work(**TASKS)
        self.assertEqual([each["name"] for each in self.events.wait("won", 2)], ["message", "stop"])

    @only("typescript")
    def test_a_handler_that_forgets_its_await_continues(self):
        self.work(**TASKS)
        self.enqueue("forgetful", "j")
        self.assertEqual(self.finished("j")["result"], 1)


class StartCalls(EntityScenario):
    def tell(self, value):
        return self.with_tasks(
            python=f"print(int(app.job(queue, 'j').send('t', {value}, id='m{value}', "
                   "start=once.call())))",
            typescript=f"console.log(`${{+await app.job(queue, 'j').send('t', {value}, "
                       f"{{ id: 'm{value}', start: once.call({{}}) }})}}`);")

    def test_a_message_that_arrives_as_the_job_closes_starts_the_next(self):
        self.work(**TASKS)
        self.assertEqual(self.tell(1), ["1"])
        self.events.wait("got")
        self.assertEqual(self.tell(2) + self.tell(1), ["1", "0"])
        self.open("go")
        self.assertEqual([each["value"] for each in self.events.wait("got", 2)], [1, 2])
        eventually(lambda: self.broker.job(self.queue, "j")["state"] == "completed")
        self.assertNotIn("unread", self.log())

    def test_a_plain_message_that_stays_unread_gets_a_warning(self):
        self.work(**TASKS)
        self.enqueue("once", "j")
        self.send("j", 1)
        self.events.wait("got")
        self.send("j", 2)
        self.open("go")
        self.wait_for_log("1 unread messages, which expire with it; send them with `start`")

    def test_the_test_mode_keeps_messages_after_a_cancellation_but_not_a_deletion(self):
        self.assertEqual(self.with_tasks(python="""
            from contextlib import suppress
            from queen_broker.testing import capture
            with capture(app) as jobs:
                waiter, dead = app.job(queue, "w"), app.job(queue, "d")
                waiter.send("other", 1, start=once.call())
                jobs.run()
                dead.send("t", 1, start=misuse.call(how="step"))
                with suppress(Exception):
                    jobs.run()
                waiter.send("t", 2, start=once.call())
                waiter.cancel()
                app.queues[queue].clear_failed()
                dead.send("t", 2, start=once.call())
                print(len(waiter.unread()), len(dead.unread()))
        """, typescript="""
            const jobs = (await import('queen-broker/testing')).capture(app);
            const [waiter, dead] = [app.job(queue, 'w'), app.job(queue, 'd')];
            await waiter.send('other', 1, { start: once.call({}) });
            await dead.send('t', 1, { start: misuse.call({ how: 'step' }) });
            await jobs.run().catch(() => {});
            await waiter.send('t', 2, { start: once.call({}) });
            await waiter.cancel();
            await app.queues(queue).clearFailed();
            await dead.send('t', 2, { start: once.call({}) });
            console.log(`${(await waiter.unread()).length} ${(await dead.unread()).length}`);
        """), ["2 1"])

    def test_a_plain_job_of_the_test_mode_ends_with_the_message_that_has_woken_it(self):
        self.assertEqual(self.with_tasks(python="""
            from queen_broker import PermanentError
            from queen_broker.testing import capture
            is_broken = False

            @app.workflow(queue=queue)
            def order():
                if is_broken:
                    raise PermanentError("no database")
                current_job().receive("paid", "t")

            order.on_failure(lambda failed: print(int("paid" in failed.steps)), compensates=False)
            with capture(app) as jobs:
                cancelled, dead, noted = order.enqueue(), order.enqueue(), order.enqueue()
                jobs.run()
                noted.send("note", 0)
                cancelled.send("t", 1)
                dead.send("t", 1)
                jobs.skip(1)
                noted.send("t", 1)
                noted.cancel()
                cancelled.cancel()
                is_broken = True
                jobs.run(raise_errors=False)
        """, typescript="""
            const { PermanentError } = await import('queen-broker');
            let isBroken = false;
            const order = app.workflow('order', { queue }, (_, job) => {
              if (isBroken) throw new PermanentError('no database');
              return job.receive('paid', 't');
            });
            order.onFailure((failed) => console.log(`${+('paid' in failed.steps)}`),
                            { compensates: false });
            const jobs = (await import('queen-broker/testing')).capture(app);
            const [cancelled, dead] = [await order.enqueue({}), await order.enqueue({})];
            const noted = await order.enqueue({});
            await jobs.run();
            await noted.send('note', 0);
            await cancelled.send('t', 1);
            await dead.send('t', 1);
            jobs.skip(1000);
            await noted.send('t', 1);
            await noted.cancel();
            await cancelled.cancel();
            isBroken = true;
            await jobs.run({ throwOnFailure: false });
        """), ["1", "1", "1"])

    def test_a_call_that_cannot_start_the_job_is_rejected(self):
        errors = self.with_tasks(python="""
            for job, task in ((app.job(queue, "j"), once.options(job_id="j", reuse=False)),
                              (app.job(queue, "j"), once.options(job_id="k")),
                              (app.job("other", "j"), once)):
                try:
                    job.send("t", start=task.call())
                except ValueError as error:
                    print(error)
        """, typescript="""
            for (const [name, options] of [[queue, { jobId: 'j', reuse: false }],
                                           [queue, { jobId: 'k' }], ['other', {}]]) {
              const sent = app.job(name, 'j').send('t', 1, { start: once.call({}, options) });
              await sent.catch((error) => console.log(error.message));
            }
        """)
        self.assertEqual([re.search("reuse|handle's queue", each)[0] for each in errors],
                         ["reuse", "handle's queue", "handle's queue"])
