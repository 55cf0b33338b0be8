"""The log and the values of a job, from its handler to a reader."""
import itertools
import re
from textwrap import dedent

from harness.modules import COMMANDS
from harness.output import OutputScenario
from harness.scenario import only
from support.waiting import eventually

TASKS = {"python": """
    @app.task(queue=queue, track=True)
    def answer():
        job = current_job()
        log.warning("asking %d \\ud800", job.attempt)
        job.write("wrong" if job.attempt == 1 else "right")
        block("go")
        assert job.attempt > 1

    @app.workflow(queue=queue)
    async def agent():
        job, tries = current_job(), []
        def polish():
            if not tries:
                tries.append(job.write("rough"))
                raise ConnectionError
        log.info("began")
        await job.step_async("draft", lambda: log.info("drafting") or job.write("draft"))
        await job.step_async("polish", polish, retries=1, backoff=(0, 0))
        assert job.attempt > 1
        log.info("ended")

    @app.task(queue=queue, track=True)
    def talk(lines=0, values=0, size=1):
        emit("start")
        block("go")
        for n in range(lines):
            log.info(n)
        for _ in range(values):
            current_job().write("x" * size)
        emit("end")

    @app.workflow(queue=queue)
    def outside():
        current_job().write(1)

    @app.workflow(queue=queue)
    def large():
        current_job().step("a", lambda: talk(values=200, size=65534))
        assert current_job().attempt > 1
        current_job().step("b", lambda: talk(values=57, size=65534))
""", "typescript": """
    const answer = app.task('answer', { queue, track: true }, (_, job) => {
      console.warn('asking %d \\ud800', job.attempt);
      job.write(job.attempt === 1 ? 'wrong' : 'right');
      block('go');
      if (job.attempt === 1) throw new Error('hung up');
    });
    console.info = console.error; // standard output has the events
    const agent = app.workflow('agent', { queue }, async (_, job) => {
      let tries = 0;
      function polish() {
        if (tries++) return;
        job.write('rough');
        throw new Error('hung up');
      }
      console.info('began');
      await job.step('draft', () => console.info('drafting') ?? job.write('draft'));
      await job.step('polish', polish, { retries: 1, backoffMs: [0, 0] });
      if (job.attempt === 1) throw new Error('not yet');
      console.info('ended');
    });
    async function talk({ lines = 0, values = 0, size = 1 }, job) {
      emit('start');
      await wait('go');
      for (let n = 0; n < lines; n++) console.info(n);
      for (let n = 0; n < values; n++) job.write('x'.repeat(size));
      emit('end');
    }
    app.task('talk', { queue, track: true }, talk);
    app.workflow('outside', { queue }, (_, job) => job.write(1));
    app.workflow('large', { queue }, async (_, job) => {
      await job.step('a', () => talk({ values: 200, size: 65534 }, job));
      if (job.attempt === 1) throw new Error('not yet');
      await job.step('b', () => talk({ values: 57, size: 65534 }, job));
    });
"""}
CAPTURED = {"python": """
    from queen_broker.testing import capture
    with capture(app):
        for name, task in ("answer", answer), ("agent", agent):
            task.options(job_id=name).enqueue()
            asyncio.run(follow(name))
""", "typescript": """
    (await import('queen-broker/testing')).capture(app);
    for (const [jobId, task] of Object.entries({ answer, agent })) {
      await task.enqueue({}, { jobId });
      await follow(jobId);
    }
"""}


class Retries(OutputScenario):
    def check_results(self):
        self.assertEqual([(each["value"], each["attempt"]) for each in self.entries("answer")],
                         [(None, 1), ("wrong", 1), (None, 2), ("right", 2)])
        half = "?" if self.language == "python" else "\ufffd"
        self.assertEqual(self.lines("answer"), [
            (1, "info", None, "attemptStarted"), (1, "warning", None, f"asking 1 {half}"),
            (1, "error", None, "attemptEnded"), (2, "info", None, "attemptStarted"),
            (2, "warning", None, f"asking 2 {half}"), (2, "info", None, "attemptEnded")])
        self.assertEqual([each["value"] for each in self.entries("agent")],
                         [None, "draft", None, "rough", None])
        self.assertEqual(self.shown("agent"), ["draft"])
        self.assertEqual([each[2:] for each in self.lines("agent")], [
            (None, "attemptStarted"), (None, "began"),
            ("draft", "stepStarted"), ("draft", "drafting"), ("draft", "stepEnded"),
            *[("polish", "stepStarted"), ("polish", "stepEnded")] * 2,
            (None, "attemptEnded"), (None, "attemptStarted"), (None, "ended"),
            (None, "attemptEnded")])

    def check_worker(self, *options):
        for task in "answer", "agent":
            self.enqueue(task, task)
        self.work(*options, **TASKS)
        reader = self.follow("answer", "agent")
        self.events.wait("entry", value="wrong")  # while its handler blocks
        self.open("go")
        self.check_results()
        self.assertIn("asking 1", self.log())
        self.assertEqual(reader.wait(60), 0)

    def test_a_reader_follows_jobs_through_retries_and_replays(self):
        self.check_worker()

    def test_so_it_does_with_child_processes(self):
        self.check_worker("--processes", 1)

    def test_so_it_does_in_the_test_mode(self):
        self.open("go")
        self.program(**{name: dedent(TASKS[name]) + dedent(CAPTURED[name]) for name in TASKS})
        self.check_results()


class Faults(OutputScenario):
    def setUp(self):
        super().setUp()
        self.link = self.proxy()

    def start(self):
        self.open("go")
        self.work(via=self.link, **TASKS)

    def run_job(self, task, **args):
        self.enqueue(task, "j", **args)
        return self.finished("j")

    def test_a_job_that_writes_nothing_makes_no_request(self):
        self.start()
        self.assertFalse(self.run_job("talk")["hasOutput"])
        self.assertEqual(self.link.bodies("output"), [])

    def test_write_raises_where_it_cannot_store(self):
        self.start()
        self.enqueue("talk", values=1, lines=1)
        [letter] = eventually(lambda: self.broker.dead_letters(self.queue))
        self.assertIn("only a tracked job can write", letter["errorMessage"])
        self.assertIn("only inside a step", self.run_job("outside")["lastError"])
        self.assertIn("65537 bytes", self.run_job("talk", values=1, size=65535)["lastError"])
        self.assertIn("at most 16 MiB", self.run_job("large")["lastError"])
        self.assertEqual(len(self.events.find("end")), 1)

    def test_a_handler_goes_on_during_an_outage_and_its_output_precedes_its_ack(self):
        self.work(via=self.link, **TASKS)
        self.enqueue("talk", "j", lines=30_000, values=3000)
        self.events.wait("start")
        self.link.is_down = True
        self.link.inject("output", ["lose", None, "lose"])
        self.open("go")
        self.events.wait("end")
        self.wait_for_log("a request to")
        self.link.is_down = False
        self.follow("j")
        self.assertEqual(self.shown("j"), ["x"] * 3000)
        texts = [each[3] for each in self.lines("j")]
        self.assertEqual(texts[-10_001:], [*map(str, range(20_000, 30_000)), "attemptEnded"])
        self.assertLess(len(texts), 20_000)

    def test_rejected_lines_fail_no_job_but_rejected_values_do(self):
        self.link.inject("output", itertools.repeat((403, {}, "a firewall dislikes the text")))
        self.start()
        self.assertEqual(self.run_job("talk", lines=1)["state"], "completed")
        self.wait_for_log("cannot store the log")
        self.link.inject("output", itertools.repeat((400, {}, {"error": "no", "code": "bad_body"})))
        for task, args in ("talk", {"values": 1}), ("agent", {}):
            job = self.run_job(task, **args)
            self.assertEqual((job["state"], job["attempts"]), ("dead", 2))
            self.assertIn("values cannot be stored", job["lastError"])
        self.assertEqual(self.broker.steps(self.queue, "j")["steps"], [])

    def test_readers_share_a_poll_and_end_however_their_jobs_do(self):
        jobs = ["cancelled", "deleted", *map(str, range(20))]
        for job in jobs:
            self.enqueue("talk", job)
        self.follow("unknown", *jobs, via=self.link)
        self.assertIn("not tracked", self.events.wait("read", job="unknown")[0]["error"])
        eventually(lambda: any(len(each["jobs"]) == len(jobs) and each["timeoutMs"]
                               for each in self.link.bodies("output")))
        self.broker.call(f"jobs/{self.escaped_queue}/cancelled", method="DELETE")
        self.assertEqual(self.entries("cancelled"), [])
        self.broker.call(f"resources/queues/{self.escaped_queue}", method="DELETE")
        self.events.wait("ended", len(jobs))


class Ends(OutputScenario):
    def test_a_long_line_loses_its_middle(self):
        self.work(python="""
            @app.task(queue=queue, track=True)
            def long():
                log.warning("first%slast", "é" * 10_000)
        """, typescript="""
            const text = `first${'é'.repeat(10_000)}last`;
            app.task('long', { queue, track: true }, () => console.warn(text));
        """)
        self.enqueue("long", "j")
        self.finished("j")
        text = self.broker.call(self.job_path("j") + "/log")["lines"][1]["text"]
        parts = re.fullmatch(r"first(é+)\n\[\.{3} (\d+) bytes cut \.{3}\]\n(é+)last", text)
        self.assertEqual(2 * len(parts[1] + parts[3]) + int(parts[2]), 20_000)
        self.assertIn(len(text.encode()), range(8180, 8193))

    def test_the_log_of_a_silent_job_shows_the_attempt_after_an_operators_retry(self):
        self.work(python="""
            @app.task(queue=queue, track=True, retries=0)
            def silent():
                os.stat("mended")
        """, typescript="""
            app.task('silent', { queue, track: true, retries: 0 }, () => {
              if (!existsSync('mended')) throw new Error('broken');
            });
        """)
        self.enqueue("silent", "j")
        self.assertEqual(self.finished("j")["state"], "dead")
        self.open("mended")
        self.broker.call(self.job_path("j") + "/retry", b"{}")
        eventually(lambda: self.broker.job(self.queue, "j")["state"] == "completed")
        self.follow("j")
        self.assertEqual([each[1::2] for each in self.lines("j")], [
            ("info", "attemptStarted"), ("error", "attemptEnded"),
            ("info", "attemptStarted"), ("info", "attemptEnded")])


class Sources(OutputScenario):
    @only("python")
    def test_a_line_is_stored_after_the_level_and_filters_of_its_handler(self):
        self.work(python="""
            stored.addFilter(lambda record: setattr(record, "args", ("***",)) or True)
            stored.addFilter(lambda record: "token" not in record.msg)
            stored.setLevel("WARNING")

            @app.task(queue=queue, track=True)
            async def careless():
                log.debug("hidden %s", 1)
                log.warning("malformed %d")
                log.warning("dropped token %s", "sesame")
                log.info("below the handler's level %s", "sesame")
                await asyncio.to_thread(log.error, "password %s", "sesame", exc_info=KeyError(1))
        """)
        self.enqueue("careless", "j")
        self.follow("j")
        self.assertEqual(self.lines("j")[1:-1], [(1, "error", None, "password ***\nKeyError: 1")])

    @only("typescript")
    def test_a_command_stores_its_standard_error(self):
        self.spawn([*COMMANDS["typescript"][:-1], "--queue", self.queue, "--store-logs",
                    "--exec", "sh", "--", "-c", "echo result; printf 'one\\ntwo' >&2"])
        self.enqueue("any", "j")
        self.follow("j")
        self.assertEqual([each[3] for each in self.lines("j")[1:-1]], ["one", "two"])
        self.assertIn("one\ntwo", self.log())
