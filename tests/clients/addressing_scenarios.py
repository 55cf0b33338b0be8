"""A call reaches the job that its caller means, and no other. The task `probe` makes the calls."""
from harness.modules import ModuleScenario
from support.waiting import eventually

DEBOUNCED = {"python": """
    from queen_broker import Debounce

    @app.task(queue=queue, track=True)
    def render(version):
        open("began", "w").close()
        block("finish")
        return version

    @app.task(queue=queue, track=True)
    def probe():
        debounced = render.options(debounce=Debounce("doc", 0.5))
        debounced.enqueue(1)
        block("began")
        handle = debounced.enqueue(2)
        open("finish", "w").close()
        return handle.result()
""", "typescript": """
    import { writeFileSync } from 'node:fs';
    const render = app.task('render', { queue, track: true }, async ({ version }) => {
      writeFileSync('began', '');
      await wait('finish');
      return version;
    });
    app.task('probe', { queue, track: true }, async () => {
      const debounce = { key: 'doc', delayMs: 500 };
      await render.enqueue({ version: 1 }, { debounce });
      await wait('began');
      const handle = await render.enqueue({ version: 2 }, { debounce });
      writeFileSync('finish', '');
      return handle.result();
    });
"""}
SENDING = {"python": """
    @app.workflow(queue=queue + " carts", remote=True)
    def cart():
        pass

    @app.task(queue=queue, track=True)
    async def probe():
        handle = lambda: app.job(cart.queue, "cart")
        await asyncio.gather(*(handle().send_async("add", n, start=None if n % 2 else cart.call())
                               for n in range(40)))
        return [each.value for each in await handle().unread_async()]
""", "typescript": """
    const cart = app.workflow('cart', { queue: `${queue} carts` });
    app.task('probe', { queue, track: true }, async () => {
      const handle = () => app.job(cart.queue, 'cart');
      await Promise.all(Array.from({ length: 40 }, (_, n) =>
        handle().send('add', n, { start: n % 2 ? undefined : cart.call({}) })));
      return (await handle().unread()).map(({ value }) => value);
    });
"""}
REUSING = {"python": """
    from queen_broker import JobHandle

    @app.workflow(queue=queue + " chats", remote=True, key=lambda customer: customer)
    def chat(customer):
        pass

    @app.workflow(queue=queue)
    def probe():
        job = current_job()
        handle = job.step("own", lambda: chat.options(id="7").enqueue("acme"), returns=JobHandle)
        job.step("cancel", lambda: handle.cancel().state)
        job.step("other", lambda: chat.options(id="7").enqueue("globex"))

        def error_of(call):
            try:
                call()
            except Exception as error:
                return type(error).__name__

        return job.step("calls", lambda: [error_of(each) for each in (
            lambda: handle.signal("go"), lambda: handle.send("say"), lambda: next(handle.output()),
            handle.logs, handle.unread, lambda: app.job(chat.queue, "7").signal("go"))])
""", "typescript": """
    const chat = app.workflow('chat', { queue: `${queue} chats`, key: ({ customer }) => customer });
    app.task('probe', { queue, track: true }, async () => {
      const handle = await chat.enqueue({ customer: 'acme' }, { id: '7' });
      await handle.cancel();
      await chat.enqueue({ customer: 'globex' }, { id: '7' });
      const calls = [handle.signal('go'), handle.send('say'), handle.output().next(), handle.logs(),
                     handle.unread(), app.job(chat.queue, '7').signal('go')];
      return (await Promise.allSettled(calls)).map(({ reason }) => reason?.name ?? null);
    });
"""}
MOVED = {"python": """
    @app.workflow(queue=queue + " new", former_queues=[queue + " old"], aliases=["basket"],
                  remote=True)
    def cart():
        pass

    @app.task(queue=queue, track=True)
    def probe():
        handles = [cart.options(job_id=name).enqueue() for name in ("own", "foreign", "unknown")]
        app.job(cart.queue, "own").send("add", "milk", start=cart.call())
        return [[each.duplicate, each.queue.split()[-1], len(each.unread())] for each in handles]
""", "typescript": """
    const cart = app.workflow('cart',
      { queue: `${queue} new`, formerQueues: [`${queue} old`], aliases: ['basket'] });
    app.task('probe', { queue, track: true }, async () => {
      const handles = await Promise.all(['own', 'foreign', 'unknown'].map((jobId) =>
        cart.enqueue({}, { jobId })));
      await app.job(cart.queue, 'own').send('add', 'milk', { start: cart.call({}) });
      return Promise.all(handles.map(async (each) =>
        [each.duplicate, each.queue.split(' ').at(-1), (await each.unread()).length]));
    });
"""}
MOVED_CHILD = {"python": """
    from queen_broker import StepError, current_job

    @app.task(queue=queue + " new", former_queues=[queue + " old"], aliases=["basket"])
    def cart():
        return "done"

    @app.workflow(queue=queue)
    def probe():
        job = current_job()
        other = job.invoke("other", cart.options(job_id="foreign").call())
        try:
            job.invoke("own", cart.options(job_id="own").call())
        except StepError as error:
            return [other, str(error).replace(queue, "")]
""", "typescript": """
    const cart = app.task('cart',
      { queue: `${queue} new`, formerQueues: [`${queue} old`], aliases: ['basket'] }, () => 'done');
    app.workflow('probe', { queue }, async (_, job) => [
      await job.invoke('other', cart.call({}, { jobId: 'foreign' })),
      await job.invoke('own', cart.call({}, { jobId: 'own' }))
        .catch((error) => error.message.replace(queue, ''))]);
"""}
REMOVING = {"python": """
    from queen_broker.testing import capture

    @app.task(queue=queue + " mail", remote=True)
    def remind(**args):
        pass

    def remove():
        for args in ({"id": 7}, {"id": 8, "customer": {"id": 7}}, {"line": {"id": 7}},
                     {"id": {"id": 7}}):
            remind.enqueue(**args)
        mail = app.queues[remind.queue]
        return [len(mail.find(args={"id": 7})), mail.remove_matching(args={"id": 7}).removed]

    @app.task(queue=queue, track=True)
    def probe():
        real = remove()
        with capture(app):
            return [real, remove()]
""", "typescript": """
    import { capture } from 'queen-broker/testing';
    const remind = app.task('remind', { queue: `${queue} mail` });
    async function remove() {
      for (const args of [{ id: 7 }, { id: 8, customer: { id: 7 } },
                          { line: { id: 7 } }, { id: { id: 7 } }]) {
        await remind.enqueue(args);
      }
      const [mail, args] = [app.queues(remind.queue), { id: 7 }];
      return [(await mail.find({ args })).length, (await mail.removeMatching({ args })).removed];
    }
    app.task('probe', { queue, track: true }, async () => {
      const real = await remove();
      using _ = capture(app);
      return [real, await remove()];
    });
"""}


class Addressing(ModuleScenario):
    def probe(self, module):
        self.create_queue()
        self.work(**module)
        self.enqueue("probe", "probe")
        eventually(lambda: (job := self.broker.job(self.queue, "probe"))["finishedAt"]
                   or job["lastError"])
        job = self.broker.job(self.queue, "probe")
        self.assertIsNone(job["lastError"])
        return job["result"]

    def test_a_debounced_call_gets_the_result_of_a_job_that_has_seen_it(self):
        self.assertEqual(self.probe(DEBOUNCED), 2)

    def test_messages_to_one_job_keep_the_order_of_their_calls(self):
        self.assertEqual(self.probe(SENDING), list(range(40)))

    def test_a_handle_does_not_reach_the_job_of_another_key(self):
        self.assertEqual(self.probe(REUSING), ["JobNotFoundError"] * 5 + [None])

    def fill_former_queue(self):
        old = f"{self.queue} old"
        self.broker.call("configure", {"queue": old, "options": {"ordering": "none"}})
        self.broker.call("push", {"items": [
            {"queue": old, "jobId": job, "taskName": task, "payload": {"task": task, "args": {}},
             "delayMs": 3_600_000}
            for job, task in (("own", "basket"), ("foreign", "invoice"))]})

    def test_a_child_does_not_take_the_id_of_a_job_in_a_former_queue(self):
        self.fill_former_queue()
        self.assertEqual(self.probe(MOVED_CHILD), ["done", "the job id own is in use in  old"])

    def test_a_job_keeps_its_id_in_a_former_queue(self):
        self.fill_former_queue()
        self.assertEqual(self.probe(MOVED),
                         [[True, "old", 1], [False, "new", 0], [False, "new", 0]])

    def test_a_removal_compares_a_jobs_own_argument_alone(self):
        self.assertEqual(self.probe(REMOVING), [[4, 2]] * 2)
