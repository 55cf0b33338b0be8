"""A mistake that would seem to work gets one warning, or fails the job whose code has not run."""
import uuid

from harness.modules import ModuleScenario
from harness.scenario import Scenario, calls, only, steps
from support.waiting import eventually


class Warnings(Scenario):
    def warnings(self, text, driver):
        return [each["text"] for each in self.events.find("log", warning=True, pid=driver.pid)
                if text in each["text"]]

    def test_another_tenant_is_rejected_without_tenancy(self):
        [rejected] = self.driver(tenant=str(uuid.uuid4())).send(calls([0]))
        self.assertIn("tenancy.header is off", rejected["text"])
        self.worker(tenant="00000000-0000-0000-0000-000000000001").send(calls([1]))
        self.assert_each_ran_once([1])

    def test_a_key_on_a_queue_that_is_not_keyed(self):
        for options, count in ({}, 1), ({"keyed": True}, 0), (None, 0):
            self.queue += "x"
            if options is not None:
                self.create_queue(**options)
            producer = self.driver(tasks=[], declare={"sync": {"queue": self.queue, "key": "n"}})
            for n in range(2):
                producer.send(calls([n], task="sync"))
            self.assertEqual(len(self.warnings("is not keyed", producer)), count, options)

    def drain(self):
        worker = self.worker(work={"drain": True})
        self.assertEqual(worker.exit_status(), 0)
        self.driver().job("status", "none")  # its event follows all those of the worker
        return self.warnings("drain", worker)

    def test_a_drain_that_leaves_due_jobs(self):
        self.create_queue(rate="1/h", rateBurst=1)
        self.broker.enqueue(self.queue, steps(range(4)))
        [warning] = self.drain()
        self.assertIn(f"leaves 3 due jobs in queue {self.queue}", warning)

    def test_a_drain_does_not_count_the_jobs_that_wait_for_their_time(self):
        self.create_queue(retryDelay=3_600_000)
        self.driver().send([{"args": {"n": 0, "failures": 1}}, *calls([1], delayMs=3_600_000)])
        self.assertEqual(self.drain(), [])

    def test_two_apps_whose_schedules_share_a_name_and_differ(self):
        def declare(name, hours):
            every = hours * 3_600_000
            worker = self.worker(name=name, schedules=[{"args": {"n": 0}, "everyMs": every}])
            eventually(lambda: self.broker.sql(
                f"select owner from queen.log_timers where queue = '{self.queue}' "
                f"and recurrence -> 'everyMs' = '{every}'") == name)
            worker.job("status", "none")
            return worker

        agreeing = [declare("shop", 1), declare("shop", 2), declare("billing", 2)]
        [warning] = self.warnings("another schedule", declare("mail", 3))
        self.assertIn("App billing has declared another schedule named step", warning)
        self.assertEqual([self.warnings("another schedule", each) for each in agreeing], [[]] * 3)


GENERATORS = {"python": """
    @app.task(queue=queue)
    def plain():
        yield emit("ran")

    @app.task(queue=queue)
    async def awaiting():
        yield emit("ran")

    @app.workflow(queue=queue)
    def stepping():
        current_job().step("work", plain.__wrapped__)

    @app.workflow(queue=queue)
    def wrapping():
        current_job().step("work", lambda: plain())

    @app.workflow(queue=queue)
    def forgetting():
        current_job().step("work", lambda: asyncio.sleep(0))

    @app.task(queue=queue)
    def returning():
        return (each for each in [emit("ran")])

    @app.around_run
    def iterate(job):
        result = yield
        if job.job_id == "iterated":
            list(result)
""", "typescript": """
    function* plain() { yield emit('ran'); }
    app.task('plain', { queue }, plain);
    app.task('awaiting', { queue }, async function* () { yield emit('ran'); }.bind(null));
    app.workflow('stepping', { queue }, (_, job) => job.step('work', plain));
    app.workflow('wrapping', { queue }, (_, job) => job.step('work', () => plain()));
    app.task('returning', { queue }, () => (emit('ran'), plain()));
    app.aroundRun(async (job, next) => {
      const result = await next();
      if (job.jobId === 'iterated') [...result];
    });
"""}


class Generators(ModuleScenario):
    def setUp(self):
        super().setUp()
        self.create_queue(retryLimit=0)
        self.work(**GENERATORS)

    def run_job(self, task, job_id=None):
        self.enqueue(task, job_id or task)
        return self.finished(job_id or task)

    def test_a_job_whose_code_has_not_run_fails(self):
        for task in "plain", "awaiting", "stepping", "wrapping", "returning":
            self.assertIn("has returned a generator", self.run_job(task)["lastError"])

    def test_a_job_whose_code_has_run_completes(self):
        self.assertEqual(self.run_job("plain", "iterated")["state"], "completed")
        self.events.wait("ran")

    @only("python")
    def test_a_plain_step_that_returns_a_coroutine_fails(self):
        self.assertIn("step work has returned a coroutine", self.run_job("forgetting")["lastError"])


class Declarations(ModuleScenario):
    def test_a_consumer_of_a_wildcard_gets_a_warning(self):
        self.work(python="""app.consumer(queue + ".*")(lambda job: None)""",
                  typescript="app.consumer(`${queue}.*`, {}, () => null);")
        self.wait_for_log("queue names have no wildcards")

    def test_one_option_lets_a_queue_drop_its_dead_jobs_without_an_alarm(self):
        self.work(python="""
            app.queue(queue, dead_letter_queue=False)
            app.task(queue=queue, name="doomed", retries=0, track=True)(lambda: 1 / 0)
        """, typescript="""
            app.queue(queue, { deadLetterQueue: false });
            app.task('doomed', { queue, retries: 0, track: true },
                     () => Promise.reject(new Error('no')));
        """)
        eventually(lambda: self.queue in [
            each["name"] for each in self.broker.call("resources/queues")["queues"]])
        self.enqueue("doomed", "doomed")
        self.finished("doomed")
        self.assertEqual(self.broker.dead_letters(self.queue), [])
        conditions = self.broker.call(f"resources/queues/{self.escaped_queue}/conditions")
        self.assertNotIn("dropped", str(conditions))


class GeneratorsAsHooks(ModuleScenario):
    def test_a_worker_does_not_start_if_its_start_hook_has_not_run(self) -> None:
        worker = self.work(python="""
            app.task(queue=queue, name="idle")(lambda: None)
            app.on_start(lambda: (yield))
        """, typescript="""
            app.task('idle', { queue }, () => null);
            app.onStart(function* () {});
        """)
        self.assertEqual(worker.wait(60), 1)
        self.assertIn("hook has returned a generator", self.log())

    def test_a_failure_hook_that_has_not_run_fails(self) -> None:
        self.create_queue(retryLimit=0)
        self.enqueue("doomed")
        self.work(python="""
            app.task(queue=queue, name="doomed")(lambda: 1 / 0).on_failure(lambda job: (yield))
        """, typescript="""
            const doomed = app.task('doomed', { queue }, () => Promise.reject(new Error('no')));
            doomed.onFailure(function* () {});
        """)
        self.wait_for_log("a failure hook has returned a generator")
        self.assertRegex(self.log(), r"\$failures.* failed in attempt 1")


class Fallback(ModuleScenario):
    def test_it_takes_every_job_that_no_task_does(self):
        self.create_queue(retryLimit=0, retryDelay=0)
        for options in [], ["--processes", 1]:
            worker = self.work(*options, python="""
                app.task(queue=queue, name="known", track=True)(lambda n: "task")

                @app.fallback(queue, retries=1)
                def anything(job):
                    assert job.attempt > 1
                    return [job.task, job.payload]
            """, typescript="""
                app.task('known', { queue, track: true }, () => 'task');
                app.fallback(queue, { retries: 1 }, (job) => {
                  if (job.attempt === 1) throw new Error('not yet');
                  return [job.task, job.payload];
                });
            """)
            for task in "known", "chosen later", None:
                self.enqueue(task, "j", n=1)
                self.assertEqual(self.finished("j")["result"], "task" if task == "known"
                                 else [task, {"task": task, "args": {"n": 1}}])
            path = f"workers?queue={self.escaped_queue}"
            eventually(lambda: any(each["queues"][0].get("fallback")
                                   for each in self.broker.call(path)["workers"]))
            worker.terminate()
            self.assertEqual(worker.wait(60), 0)
