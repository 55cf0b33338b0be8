"""No job completes without its work."""
from harness.modules import ModuleScenario
from harness.scenario import LANGUAGE, only
from support.waiting import eventually

STOPPING = {"python": """
    def wait_for_stop(job):
        emit("began")
        while not job.stopping:
            time.sleep(0.02)

    @app.task(queue=queue, track=True)
    def plain(value):
        wait_for_stop(current_job())
        return value

    @app.workflow(queue=queue)
    def stepping(value):
        current_job().step("rows", lambda: wait_for_stop(current_job()))
        return value
""", "typescript": """
    async function waitForStop(job) {
      emit('began');
      while (!job.stopping) await sleep(20);
    }
    app.task('plain', { queue, track: true }, async ({ value }, job) =>
      (await waitForStop(job), value));
    app.workflow('stepping', { queue }, async ({ value }, job) => {
      await job.step('rows', () => waitForStop(job));
      return value;
    });
"""}
DROPPING = {"python": """
    @app.task(queue=queue)
    def mail():
        pass

    @app.workflow(queue=queue)
    async def early(count):
        job = current_job()
        job.sleep_async("trial", "14d")
        await job.step_async("charge", lambda: emit("charged"))

    @app.workflow(queue=queue)
    async def in_step():
        await current_job().step_async("mail", lambda: mail.enqueue_async() and None)

    @app.workflow(queue=queue)
    async def gathering():
        asyncio.gather(current_job().step_async("charge", lambda: emit("charged")))

    @app.task(queue=queue, track=True, retries=0)
    async def in_task():
        mail.enqueue_async()

    @app.workflow(queue=queue)
    async def correct():
        job = current_job()
        later = [job.sleep_async("nap", 0.01), job.step_async("after", lambda: 1)]
        job.step_async("unwanted", lambda: 2).close()
        try:
            for each in job.step_async("declined", lambda: 1 / 0), job.sleep_async("never", "1d"):
                await each
        except Exception:
            pass
        return [await each for each in later][-1]
""", "typescript": """
    app.workflow('early', { queue }, ({ count }, job) => {
      Array.from({ length: count }).forEach(async (_, n) => {
        await job.step(`reserve ${n}`, () => n);
        await job.sleep(`trial ${n}`, '14d');
        await job.step(`charge ${n}`, () => emit('charged'));
      });
    });
    app.workflow('decided', { queue }, async (_, job) => {
      const early = job.step('early', () => 1);
      await job.sleep('pause', 300);
      return Promise.race([early, job.sleep('deadline', '1d')]);
    });
    app.workflow('correct', { queue }, async (_, job) => {
      const winner = await Promise.race([job.step('fast', () => 1), job.sleep('a', '1d'),
                                         job.sleep('b', '1d')]);
      void job.step('background', () => sleep(20));
      return winner;
    });
"""}
MISCALLED = {"python": """
    @app.workflow(queue=queue)
    def order():
        current_job().step("charge", emit("charged"))

    @app.task(queue=queue, retries=0)
    def row(n):
        assert n == 0, "row is broken"

    @app.workflow(queue=queue)
    def parent():
        current_job().children("rows", [row.options(job_id=f"row-{n}").call(n) for n in range(2)])
""", "typescript": """
    app.workflow('order', { queue }, (_, job) => job.step('charge', emit('charged')));
    const row = app.task('row', { queue, retries: 0 }, ({ n }) => {
      if (n > 0) throw new Error('row is broken');
    });
    app.workflow('parent', { queue }, (_, job) =>
      job.children('rows', [0, 1].map((n) => row.call({ n }, { jobId: `row-${n}` }))));
"""}
GENERATING = {"python": """
    import uuid
    from dataclasses import dataclass, field

    @dataclass
    class Order:
        id: uuid.UUID = field(default_factory=uuid.uuid4)
        currency: str = "EUR"
        FIELD

    @app.workflow(queue=queue, retries=0)
    def order(order: Order):
        emit("saw", id=str(order.id))
        current_job().wait_for("go")
        raise ValueError("declined")

    order.on_failure(lambda job: emit("saw", id=str(job.args["order"].id), steps=list(job.steps)),
                     compensates=True)
""", "typescript": """
    const validate = ({ order }) => (FIELD ? { issues: [{ message: 'missing', path: ['region'] }] }
      : { value: { order: { id: crypto.randomUUID(), currency: 'EUR', ...order } } });
    const schema = { '~standard': { version: 1, vendor: 'test', validate } };
    const order = app.workflow('order', { queue, schema, retries: 0 }, async ({ order }, job) => {
      emit('saw', { id: order.id });
      await job.waitFor('go');
      throw new Error('declined');
    });
    order.onFailure(({ args, steps }) =>
                    emit('saw', { id: args.order.id, steps: Object.keys(steps) }),
                    { compensates: true });
"""}


def generating(needs_region):
    fields = {"python": "region: str = field(kw_only=True)" if needs_region else "",
              "typescript": str(needs_region).lower()}
    return {language: source.replace("FIELD", fields[language])
            for language, source in GENERATING.items()}


class Completion(ModuleScenario):
    def setUp(self):
        super().setUp()
        self.create_queue(leaseTime=3)

    def error_of(self, job_id):
        return eventually(lambda: self.broker.job(self.queue, job_id)["lastError"])

    def test_a_handler_that_gives_up_is_cancelled_unless_it_returns_a_value(self):
        self.work(**STOPPING)
        cases = {"silent": ("plain", None, "cancelled"), "partial": ("plain", "half", "completed"),
                 "in-a-step": ("stepping", None, "cancelled")}
        for job_id, (task, value, _) in cases.items():
            self.enqueue(task, job_id, value=value)
        self.events.wait("began", len(cases))
        for job_id in cases:
            self.broker.call(self.job_path(job_id), method="DELETE")
        for job_id, (*_, state) in cases.items():
            eventually(lambda: not self.broker.job(self.queue, job_id)["held"])
            self.assertEqual(self.broker.job(self.queue, job_id)["state"], state, job_id)

    def test_a_missing_await_ends_the_attempt(self):
        self.work(**DROPPING)
        for count in 1, 3:
            self.enqueue("early", f"early-{count}", count=count)
            self.assertRegex(self.error_of(f"early-{count}"), "CodeError.*await")
        self.enqueue("correct", "correct")
        self.assertEqual(self.finished("correct")["result"], 1)
        self.assertEqual(self.events.find("charged"), [])
        if LANGUAGE == "typescript":
            self.enqueue("decided", "decided")
            self.assertEqual(self.finished("decided")["result"], 1)
        else:
            self.enqueue("gathering", "gathering")
            self.assertRegex(self.error_of("gathering"), "CodeError.*never awaited")
            for task in "in_step", "in_task":
                self.enqueue(task, task)
                self.assertIn("Task.enqueue_async() was called and never awaited",
                              self.error_of(task))
            self.assertEqual(self.finished("in_task")["state"], "dead")
            self.assertEqual(self.broker.call(f"{self.job_path('in_step')}/steps")["steps"], [])

    @only("python")
    def test_a_watched_method_is_still_an_async_function(self):
        self.work(python="""
            import inspect
            from unittest import mock

            @app.task(queue=queue, track=True)
            async def probe():
                with mock.patch.object(probe, "enqueue_async") as own:
                    await probe.enqueue_async()
                fake = mock.create_autospec(current_job())
                await fake.sleep_async("nap", 1)
                return [inspect.iscoroutinefunction(probe.enqueue_async), own.await_count,
                        fake.sleep_async.await_count]
        """)
        self.enqueue("probe", "probe")
        self.assertEqual(self.finished("probe")["result"], [True, 1, 1])

    def test_a_step_without_a_function_kills_its_job_at_once(self):
        self.work(**MISCALLED)
        self.enqueue("order", "order")
        self.assertIn("step charge needs a function", self.finished("order")["lastError"])
        self.assertEqual(len(self.events.find("charged")), 1)

    def test_a_parent_names_its_first_failed_child(self):
        self.work(**MISCALLED)
        self.enqueue("parent", "parent")
        self.assertRegex(self.error_of("parent"), "(?s)row-1 is dead.*row is broken")

    def test_a_workflow_keeps_its_generated_defaults_through_a_bad_deploy(self):
        worker = self.work(**generating(needs_region=False))
        self.enqueue("order", "order", order={})
        eventually(lambda: self.broker.job(self.queue, "order").get("waitsFor"))
        [saved] = self.broker.call(f"{self.job_path('order')}/steps")["steps"]
        [[path, _]] = saved["value"]
        self.assertEqual(path, ["order", "id"])
        for needs_region in True, False:
            worker.terminate()
            worker.wait(60)
            worker = self.work(**generating(needs_region))
            if needs_region:
                self.broker.call(f"{self.job_path('order')}/signals/go", {"value": None})
                self.assertRegex(self.error_of("order"), "CodeError.*region")
        seen = self.events.wait("saw", 3)
        self.assertEqual((len({each["id"] for each in seen}), seen[-1]["steps"]), (1, ["go"]))
