"""A value arrives as it was sent, or its call or its reader gets an error."""
from harness.modules import ModuleScenario
from harness.programs import DAY
from harness.scenario import Scenario
from support.waiting import eventually

LOST = {"large": {"result": "x", "repeat": 70_000}, "not JSON": {"badResult": True},
        "deep": {"resultJson": "[" * 600 + "]" * 600}}


class UntrackedTasks(Scenario):
    lost = LOST

    def work(self) -> None:
        self.worker()

    def test_a_job_id_stores_the_result_or_else_fails_its_reader(self) -> None:
        self.client = self.driver()
        self.client.send([{"args": {"n": n, **args}, "jobId": n}
                          for n, args in {"kept": {"result": 7}, **self.lost}.items()])
        self.work()
        self.assertEqual(self.client.job("result", "kept")["value"], 7)
        for job_id in self.lost:
            self.assertEqual(self.client.job("result", job_id).get("error"), "LostResultError")
            self.assertEqual(self.client.state(job_id), "completed")
        self.assertCountEqual(self.events.numbers("start"), ["kept", *self.lost])


class CapturedUntrackedTasks(UntrackedTasks):
    settings = {"capture": True}
    lost = {name: LOST[name] for name in ("large", "not JSON")}

    def work(self) -> None:
        self.client.capture("run")


class Postponing(Scenario):
    def test_a_job_can_wait_for_a_month(self) -> None:
        worker = self.worker(track=True)
        args = {"n": 0, "postponeUntil": "never", "delayMs": 30 * DAY}
        worker.send([{"args": args, "jobId": "a"}])
        self.events.wait("start")
        job = eventually(lambda: (job := self.broker.job(self.queue, "a"))["runAt"] and job)
        self.assertEqual((job["attempts"], job["lastError"]), (0, None))
        is_far = self.broker.sql(f"select '{job['runAt']}' > now() + interval '29 days'")
        self.assertEqual(is_far, "t")


CHILDREN = {"python": """
    @app.task(queue=queue)
    def count(n):
        return n or object()

    @app.workflow(queue=queue)
    def total():
        def read(child):
            try:
                return child.result
            except Exception as error:
                return [child.state, type(error).__name__]

        done = current_job().children("parts", [count.call(n) for n in range(3)])
        return list(map(read, done.outcomes()))

    @app.workflow(queue=queue)
    def invoking():
        return current_job().invoke("part", count.call(0))
""", "typescript": """
    const count = app.task('count', { queue, track: true }, ({ n }) => n || { ids: new Set([1]) });
    const plain = app.task('plain', { queue }, ({ n }) => n);
    app.workflow('total', { queue }, async (_, job) => {
      const calls = [count, plain, plain].map((task, n) => task.call({ n }));
      const done = await job.children('parts', calls);
      return Array.fromAsync(done.outcomes(), (child) => {
        try {
          return child.result;
        } catch (error) {
          return [child.state, error.name];
        }
      });
    });
    app.workflow('invoking', { queue }, (_, job) => job.invoke('part', count.call({ n: 0 })));
"""}
SENDING = {"python": """
    @app.task(queue=queue, track=True)
    def send():
        job, value = current_job(), [{7: 20}]
        handle = app.job(queue, job.job_id)

        def error_of(call, *arguments):
            try:
                call(*arguments, value)
            except Exception as error:
                return str(error)

        return [error_of(app.push, queue), error_of(job.emit, queue), error_of(job.write),
                error_of(handle.signal, "go"), error_of(handle.send, "topic")]
""", "typescript": """
    app.task('send', { queue, track: true }, (_, job) => {
      const [handle, value] = [app.job(queue, job.jobId), [{ at: new Date() }]];
      const errorOf = (call) => Promise.try(call).then(() => null, (error) => error.message);
      return Promise.all([
        () => app.push(queue, value), () => job.emit(queue, value), () => job.write(value),
        () => handle.signal('go', value), () => handle.send('topic', value)].map(errorOf));
    });
"""}
CORRECT_WORKFLOW = {"python": """
    @app.task(queue=queue)
    def price(discounts):
        return list(discounts)

    @app.workflow(queue=queue)
    def order():
        current_job().invoke("price", price.call({"7": 20}))
        current_job().wait_for("go")
""", "typescript": """
    const price = app.task('price', { queue }, () => ['7']);
    app.workflow('order', { queue }, async (_, job) => {
      await job.invoke('price', price.call({}));
      await job.step('note', () => null);
      await job.sleep('pause', 1);
      await job.waitFor('go');
    });
"""}
MISTAKEN_WORKFLOW = {"python": """
    @app.task(queue=queue)
    def price(discounts):
        return list(discounts)

    @app.workflow(queue=queue, retries=0)
    def order():
        keys = current_job().invoke("price", price.call({7: 20}))
        current_job().wait_for("go")
        return keys
""", "typescript": """
    const price = app.task('price', { queue }, () => ['7']);
    app.workflow('order', { queue, retries: 0 }, async (_, job) => {
      const keys = await job.invoke('price', price.call({ at: new Date(0) }, { lifo: true }));
      await job.step('note', () => null, { attempts: 2 });
      await job.sleep('pause', '1');
      await job.waitFor('go', { timeout: 5 });
      return keys;
    });
"""}


class Handlers(ModuleScenario):
    def test_a_parent_reads_the_result_of_every_child_or_gets_an_error(self) -> None:
        self.create_queue()
        self.work(**CHILDREN)
        for task in "total", "invoking":
            self.enqueue(task, task)
        self.assertEqual(self.finished("total")["result"], [["completed", "LostResultError"], 1, 2])
        self.assertIn("its result could not be stored", self.finished("invoking")["lastError"])

    def test_one_check_serves_messages_output_and_signals(self) -> None:
        self.create_queue()
        self.work(**SENDING)
        self.enqueue("send", "a")
        errors = self.finished("a")["result"]
        self.assertEqual(["would arrive as" in str(each) for each in errors], [True] * 5, errors)

    def test_a_replay_does_not_check_what_is_stored(self) -> None:
        self.create_queue()
        old = self.work(**CORRECT_WORKFLOW)
        self.enqueue("order", "begun")
        eventually(lambda: self.broker.job(self.queue, "begun").get("waitsFor") == "go")
        old.terminate()
        old.wait(60)
        self.work(**MISTAKEN_WORKFLOW)
        self.broker.call(f"{self.job_path('begun')}/signals/go", {"value": None})
        self.assertEqual(self.finished("begun")["result"], ["7"])
        self.enqueue("order", "new")
        self.assertRegex(eventually(lambda: self.broker.job(self.queue, "new")["lastError"]),
                         "CodeError.*(would arrive as str|no option lifo)")
