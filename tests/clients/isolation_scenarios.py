"""No job harms another through its context, an uncaught error or the process that it leaves."""
import os
import signal
import subprocess

from harness.modules import COMMANDS, ModuleScenario
from harness.scenario import only
from support.waiting import eventually

CONTEXT = {"python": """
    from contextvars import ContextVar
    customer = ContextVar("customer", default=None)

    @app.on_start
    async def choose():
        customer.set("nobody")

    app.on_start(lambda: customer.set("an object that belongs to this thread"))

    @app.task(queue=queue)
    def first(n):
        emit("saw", n=n, customer=customer.get())
        customer.set(n)

    @app.task(queue=queue)
    async def second(n):
        first(n)
""", "typescript": """
    import { AsyncLocalStorage } from 'node:async_hooks';
    const customer = new AsyncLocalStorage();
    app.onStart(() => customer.enterWith('nobody'));
    function first({ n }) {
      emit('saw', { n, customer: customer.getStore() });
      customer.enterWith(n);
    }
    app.task('first', { queue }, first);
    app.task('second', { queue }, (args) => sleep(1).then(() => first(args)));
"""}
FORGETFUL = """
    app.task('forgetful', { queue }, async () => {
      [1].forEach(async () => { throw new Error('a row is lost'); });
    });
"""
CARELESS = """
    app.task('healthy', { queue }, async () => { emit('start'); await wait('finish'); });
    app.task('careless', { queue }, () => {
      wait('reject').then(() => { throw new Error('nobody awaits this'); });
    });
"""
WAITING = {"python": """
    from contextlib import suppress
    from queen_broker import Interrupted
    render = app.task(queue=f"{queue}.render", name="render", track=True)(lambda: None)

    def wait_twice():
        first, second = render.enqueue(), render.enqueue()
        emit("waiting")
        for handle in first, second:
            with suppress(Interrupted):
                handle.result()
        emit("unlocked")

    @app.task(queue=queue, track=True)
    async def report():
        await asyncio.to_thread(wait_twice)

    app.task(queue=queue, name="plain_report", track=True)(wait_twice)
""", "typescript": """
    const render = app.task('render', { queue: `${queue}.render`, track: true }, () => {});
    app.task('submit', { queue }, async () => {
      void (await render.enqueue({})).result().then(() => emit('rendered'));
    });
    const enqueueTwo = async () => [await render.enqueue({}), await render.enqueue({})];
    async function waitTwice(handles) {
      emit('waiting');
      for (const handle of handles) await handle.result().catch(() => undefined);
      emit('unlocked');
    }
    app.task('report', { queue }, async () => waitTwice(await enqueueTwo()));
    app.workflow('flow', { queue }, async (_, job) =>
      waitTwice((await job.step('start', enqueueTwo)).map((it) => app.job(it.queue, it.jobId))));
    app.task('late', { queue, timeoutMs: 1000 }, async (_, job) => {
      job.signal.addEventListener('abort', () => void app.job(queue, job.jobId).cancel());
      return waitTwice(await enqueueTwo());
    });
"""}
CRASH = "stopping after an uncaught error: Error: nobody awaits this"


class Isolation(ModuleScenario):
    def setUp(self):
        super().setUp()
        self.create_queue(retryLimit=0)

    def assert_completed_at_once(self, job_id):
        job = self.finished(job_id)
        self.assertEqual((job["state"], job["attempts"]), ("completed", 1))

    def check_contexts(self, *options):
        for n in range(12):
            self.enqueue("first" if n % 4 < 2 else "second", n=n)
        self.work(*options, **CONTEXT)
        self.assertEqual({each.get("customer") for each in self.events.wait("saw", 12)}, {"nobody"})

    def test_each_job_starts_from_the_context_of_the_start_hooks(self):
        self.check_contexts("--concurrency", 2)

    def test_so_does_each_job_of_a_child_process(self):
        self.check_contexts("--processes", 1)

    def cancel_a_waiting_job(self, task="report"):
        self.enqueue(task, "j")
        self.events.wait("waiting")
        self.broker.call(self.job_path("j"), method="DELETE")
        self.events.wait("unlocked")

    def test_a_cancelled_job_stops_waiting_for_results_before_its_process_is_killed(self):
        self.work("--processes", 1, "--queue", self.queue, **WAITING)
        self.cancel_a_waiting_job()

    @only("python")
    def test_so_does_a_plain_handler(self):
        self.work("--processes", 1, "--queue", self.queue, **WAITING)
        self.cancel_a_waiting_job("plain_report")

    @only("typescript")
    def test_so_does_a_workflow_outside_its_steps(self):
        self.work("--processes", 1, "--grace", 600, "--queue", self.queue, **WAITING)
        self.cancel_a_waiting_job("flow")

    @only("typescript")
    def test_so_does_a_job_that_has_timed_out_before(self):
        self.work("--processes", 1, "--queue", self.queue, **WAITING)
        self.enqueue("late", "j")
        self.events.wait("unlocked")

    @only("typescript")
    def test_a_timer_of_a_cancelled_job_can_wait_for_a_later_job_of_the_process(self):
        self.work("--processes", 1, typescript="""
            const line = [];
            app.task('first', { queue, track: true }, (_, { signal }) => {
              setInterval(() => line.shift()?.(), 20);
              emit('start');
              return sleep(600_000, null, { signal });
            });
            app.task('later', { queue, track: true, retries: 0 }, () =>
              new Promise((resolve) => line.push(() => resolve(app.job(queue, 'paid').result()))));
            app.task('pay', { queue, track: true }, () => 7);
        """)
        self.enqueue("pay", "paid")
        self.finished("paid")
        self.enqueue("first", "first")
        self.events.wait("start")
        self.broker.call(self.job_path("first"), method="DELETE")
        self.enqueue("later", "later")
        self.assertEqual(self.finished("later")["result"], 7)

    @only("typescript")
    def test_the_wait_of_an_earlier_job_goes_on(self):
        self.work("--processes", 1, "--queue", self.queue, **WAITING)
        self.enqueue("submit", "earlier")
        self.finished("earlier")
        self.cancel_a_waiting_job()
        self.work("--queue", f"{self.queue}.render", **WAITING)
        self.events.wait("rendered")

    def test_a_child_that_dies_before_it_has_received_its_next_job_costs_that_no_attempt(self):
        self.work("--processes", 1, "--log-jobs", **CONTEXT)
        self.enqueue("first", "earlier", n=0)
        self.finished("earlier")
        child = self.events.wait("saw")[0]["pid"]
        os.kill(child, signal.SIGSTOP)
        try:
            self.enqueue("first", "next", n=1)
            self.wait_for_log("job next ")
        finally:
            os.kill(child, signal.SIGKILL)
        self.assert_completed_at_once("next")

    @only("typescript")
    def test_a_cancellation_ends_no_wait_of_the_jobs_that_share_a_limiter(self):
        self.work(typescript="""
            const line = [];
            /** Like p-limit, it starts each function in the context of the one before. */
            async function runLine() {
              for (; line.length > 0; line.shift()) await line[0]();
            }
            const limit = (run) => new Promise((resolve, reject) => {
              if (line.push(() => run().then(resolve, reject)) === 1) runLine();
            });
            app.task('charge', { queue, track: true }, () => wait('charged'));
            app.task('order', { queue, track: true }, async ({ n }, { signal }) => {
              signal.addEventListener('abort', () => emit('interrupted'));
              const charged = limit(() => app.job(queue, 'payment').result());
              emit('start');
              await charged;
              emit('recorded', { n });
            });
        """)
        self.enqueue("charge", "payment")
        for n in range(3):
            self.enqueue("order", f"order{n}", n=n)
            self.events.wait("start", n + 1)
        self.broker.call(self.job_path("order0"), method="DELETE")
        self.events.wait("interrupted")
        self.open("charged")
        for job_id in "order1", "order2":
            self.assert_completed_at_once(job_id)
        self.assertEqual([each["n"] for each in self.events.wait("recorded", 3)], [0, 1, 2])

    def reject_beside_a_job(self, *options, more=""):
        worker = self.work(*options, typescript=CARELESS + more)
        self.enqueue("careless", "cause")
        self.finished("cause")
        self.enqueue("healthy", "neighbour")
        self.events.wait("start")
        self.open("reject")
        return worker

    @only("typescript")
    def test_after_an_uncaught_error_the_running_jobs_finish_and_no_other_starts(self):
        worker = self.reject_beside_a_job("--grace", 600, "--concurrency", 1)
        self.wait_for_log(CRASH)
        self.enqueue("healthy")
        self.open("finish")
        self.assertEqual(worker.wait(60), 1)
        self.assert_completed_at_once("neighbour")
        self.assertEqual(self.broker.depth(self.queue), (1, 0))

    @only("typescript")
    def test_a_job_that_outlasts_the_grace_period_is_not_released_and_no_hook_stops_the_exit(self):
        worker = self.reject_beside_a_job("--grace", 0, more="app.onStop(() => wait('never'));")
        self.assertEqual(worker.wait(60), 1)
        self.assertEqual(self.broker.depth(self.queue), (0, 1))

    @only("typescript")
    def test_a_closed_standard_error_stops_the_worker(self):
        self.write(typescript="""
            app.task('noisy', { queue }, async () => {
              emit('start');
              await wait('closed');
              for (let n = 0; n < 5; n++) await sleep(10).then(() => console.error('a line'));
            });
        """)
        worker = self.spawn(COMMANDS["typescript"], stderr=subprocess.PIPE)
        self.enqueue("noisy", "last")
        self.events.wait("start")
        worker.stderr.close()
        self.open("closed")
        self.assertEqual(worker.wait(60), 1)
        self.assert_completed_at_once("last")

    @only("typescript")
    def test_a_program_with_its_own_listener_goes_on(self):
        self.reject_beside_a_job(more="process.on('uncaughtException', () => emit('handled'));")
        self.events.wait("handled")
        self.enqueue("healthy")
        self.events.wait("start", 2)
        self.assertNotIn(CRASH, self.log())

    @only("typescript")
    def test_an_uncaught_error_in_a_child_fails_its_job_and_no_other(self):
        self.work("--processes", 2, "--grace", 600, typescript=CARELESS + FORGETFUL)
        self.enqueue("healthy", "neighbour")
        self.events.wait("start")
        self.enqueue("forgetful", "cause")
        job = self.finished("cause")
        self.assertEqual((job["state"], job["lastError"]),
                         ("dead", "the job's process exited with status 1"))
        self.assertIn("Error: a row is lost", self.log())
        self.enqueue("healthy", "next")
        self.events.wait("start", 2)
        self.open("finish")
        self.assert_completed_at_once("neighbour")
        self.assert_completed_at_once("next")

    @only("typescript")
    def test_so_does_an_error_that_an_earlier_job_of_the_child_has_left(self):
        self.reject_beside_a_job("--processes", 1, "--grace", 600)
        self.wait_for_log(CRASH)
        self.open("finish")
        [letter] = eventually(lambda: self.broker.dead_letters(self.queue))
        self.assertEqual(letter["errorMessage"], "the job's process exited with status 1")

    @only("typescript")
    def test_that_job_can_finish_its_work_before_the_stop_hooks_run(self):
        self.work("--processes", 1, "--grace", 600, typescript="""
            let hasFlushed = false;
            app.onStop(() => emit('stopped', { hasFlushed }));
            app.task('flush', { queue }, async (_, { signal }) => {
              Promise.reject(new Error('nobody awaits this'));
              await wait('finish');
              hasFlushed = !signal.aborted;
            });
        """)
        self.enqueue("flush", "j")
        self.wait_for_log(CRASH)
        self.open("finish")
        self.assertTrue(self.events.wait("stopped")[0]["hasFlushed"])
        self.assertEqual(self.finished("j")["state"], "dead")

    @only("typescript")
    def test_a_step_that_is_running_at_the_error_is_not_saved(self):
        self.work("--processes", 1, "--grace", 600, typescript="""
            app.task('save', { queue }, (_, job) => job.step('rows', async () => {
              Promise.reject(new Error('nobody awaits this'));
              await wait('finish');
            }));
        """)
        self.enqueue("save", "j")
        self.wait_for_log(CRASH)
        self.open("finish")
        self.assertEqual(self.finished("j")["state"], "dead")
        self.assertEqual(self.broker.call(self.job_path("j") + "/steps")["steps"], [])

    @only("typescript")
    def test_a_step_that_starts_after_the_error_is_saved(self):
        self.work("--processes", 1, "--grace", 600, typescript="""
            app.task('save', { queue }, async (_, job) => {
              Promise.reject(new Error('nobody awaits this'));
              await wait('finish');
              await job.step('charge', () => 1);
            });
        """)
        self.enqueue("save", "j")
        self.wait_for_log(CRASH)
        self.open("finish")
        self.assertEqual(self.finished("j")["state"], "dead")
        steps = self.broker.call(self.job_path("j") + "/steps")["steps"]
        self.assertEqual([each["name"] for each in steps], ["charge"])

    @only("typescript")
    def test_after_the_grace_period_that_job_is_interrupted_and_the_hooks_run(self):
        self.work("--processes", 1, "--grace", 1, typescript="""
            app.onStop(() => emit('flushed'));
            app.task('query', { queue }, (_, job) => new Promise(() => {
              job.signal.addEventListener('abort', () => emit('aborted'));
              Promise.reject(new Error('nobody awaits this'));
            }));
        """)
        self.enqueue("query", "j")
        self.events.wait("aborted")
        self.events.wait("flushed")
        self.assertEqual(self.finished("j")["state"], "dead")

    @only("typescript")
    def test_a_handler_that_throws_keeps_its_outcome_beside_an_uncaught_error(self):
        self.work("--processes", 1, typescript="""
            app.task('twice', { queue }, async () => {
              const decline = async () => { throw new Error('declined'); };
              const [first, second] = [decline(), decline()];
              await first;
              await second;
            });
        """)
        self.enqueue("twice", "j")
        self.assertIn("declined", self.finished("j")["lastError"])

    @only("typescript")
    def test_so_does_one_that_throws_after_the_error(self):
        self.work("--processes", 1, "--grace", 600, typescript="""
            app.task('late', { queue }, async () => {
              const card = Promise.reject(new Error('declined'));
              await wait('finish');
              await card;
            });
        """)
        self.enqueue("late", "j")
        self.wait_for_log("stopping after an uncaught error")
        self.open("finish")
        self.assertIn("declined", self.finished("j")["lastError"])

    @only("typescript")
    def test_a_child_without_a_job_runs_its_stop_hooks_and_is_replaced(self):
        self.work("--processes", 1, typescript=CARELESS + "app.onStop(() => emit('stopped'));")
        self.enqueue("careless", "cause")
        self.finished("cause")
        self.open("reject")
        self.events.wait("stopped")
        self.assertIn(CRASH, self.log())
        self.open("finish")
        self.enqueue("healthy", "next")
        self.assert_completed_at_once("next")

    def assert_forgetful_job_completes(self):
        self.enqueue("forgetful", "j")
        self.assert_completed_at_once("j")

    @only("typescript")
    def test_a_listener_that_exits_does_not_fail_the_job_that_has_just_returned(self):
        self.work("--processes", 1, typescript=FORGETFUL + """
            process.on('uncaughtException', () => process.exit(1));""")
        self.assert_forgetful_job_completes()

    @only("typescript")
    def test_nor_does_such_a_listener_for_rejections(self):
        self.work("--processes", 1, typescript=FORGETFUL + """
            process.on('unhandledRejection', () => process.exit(1));""")
        self.assert_forgetful_job_completes()

    @only("typescript")
    def test_nor_does_the_crash_of_a_program_that_calls_work_itself(self):
        self.write(typescript=FORGETFUL + "await app.work({ processes: 1 });")
        self.spawn(["node", "tasks.mjs"])
        self.assert_forgetful_job_completes()

    @only("typescript")
    def test_a_child_with_its_own_listener_goes_on(self):
        self.reject_beside_a_job(
            "--processes", 1, more="process.on('uncaughtException', () => emit('handled'));")
        self.events.wait("handled")
        self.open("finish")
        self.assert_completed_at_once("neighbour")
