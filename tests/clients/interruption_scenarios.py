"""A handler that was told to stop does not complete, and no worker stalls or ends in silence."""
import os
import signal
import subprocess
from pathlib import Path
from shutil import which

from harness.modules import COMMANDS, ModuleScenario
from harness.scenario import only
from support.waiting import eventually

# Each task returns early in its first run, in its own way. `unaware` has done all its work.
TASKS = {"python": """
    import threading
    from contextlib import suppress
    from contextvars import copy_context
    from queen_broker import Batch

    def declare(name, look, **options):
        def run(jobs=()):
            job = jobs[0] if jobs else current_job()
            emit("began", task=name)
            while not os.path.exists("again") and not look(job):
                time.sleep(0.01)
            return [name] if jobs else name
        app.task(queue=queue, name=name, track=True, **OPTIONS, **options)(run)

    def in_thread(job):
        seen = []
        thread = threading.Thread(target=lambda: seen.append(job.interrupted.wait(0.01)))
        thread.start(), thread.join()
        return seen[0]

    declare("event", lambda job: job.interrupted)
    declare("reason", lambda job: job.interruption)
    declare("stopping", lambda job: job.stopping)
    declare("thread", in_thread)
    declare("batch", lambda job: job.interrupted.is_set(), batch=Batch(1))

    @app.task(queue=queue, track=True, **OPTIONS)
    async def exception():
        emit("began", task="exception")
        with suppress(asyncio.CancelledError):
            while not os.path.exists("again"):
                await asyncio.sleep(0.01)
        return "exception"

    @app.task(queue=queue, track=True, **OPTIONS)
    def unaware():
        emit("began", task="unaware")
        block("seen")
        return "unaware"

    @app.around_run
    def watch(job):
        def look():
            job.interrupted.wait()
            open("seen", "w").close()
        if job.task == "unaware":
            threading.Thread(target=copy_context().run, args=[look]).start()
        yield
""", "typescript": """
    function declare(name, look, options) {
      app.task(name, { queue, track: true, ...OPTIONS, ...options }, async (args, job) => {
        emit('began', { task: name });
        while (!existsSync('again') && !(await look(options ? args[0] : job))) await sleep(10);
        return options ? [name] : name;
      });
    }
    const outside = new AsyncResource('limiter');
    declare('event', (job) => job.signal.aborted);
    declare('reason', (job) => job.signal.reason);
    declare('stopping', (job) => job.stopping);
    declare('thread', (job) => outside.runInAsyncScope(() => job.signal.aborted));
    declare('batch', (job) => job.signal.aborted, { batch: { size: 1 } });
    declare('exception', ({ signal }) => sleep(10, false, { signal }).catch(() => true));
    declare('unaware', () => existsSync('seen'));

    app.aroundRun((job, next) => {
      const look = () => job.stopping && job.signal.aborted && writeFileSync('seen', '');
      if (job.task === 'unaware') job.signal.addEventListener('abort', look);
      return next();
    });
"""}
TOLD = "event", "reason", "stopping", "thread", "batch", "exception"


class Told(ModuleScenario):
    def start(self, *options: object, timeout: float = 600) -> subprocess.Popen[bytes]:
        return self.work(*options, python=f"""
    OPTIONS = {{"retries": 0, "timeout": {timeout}}}""" + TASKS["python"], typescript=f"""
    import {{ AsyncResource }} from 'node:async_hooks';
    import {{ writeFileSync }} from 'node:fs';
    const OPTIONS = {{ retries: 0, timeoutMs: {timeout * 1000} }};""" + TASKS["typescript"])

    def enqueue_each(self, *tasks: str) -> None:
        self.create_queue()
        for task in tasks:
            self.enqueue(task, task)

    def check_timeout(self, tasks: tuple[str, ...], *options: object) -> None:
        self.enqueue_each(*tasks)
        self.start(*options, timeout=0.3)
        for task in tasks:
            job = self.finished(task)
            self.assertEqual((job["state"], job["lastError"]), ("completed", None) if (
                task == "unaware") else ("dead", "the job timed out after 0.3 s"), task)

    def check_deploy(self, tasks: tuple[str, ...], *options: object) -> None:
        self.enqueue_each(*tasks)
        worker = self.start(*options)
        self.events.wait("began", len(tasks))
        worker.terminate()
        self.assertEqual(worker.wait(60), 0)
        self.assertEqual([self.broker.job(self.queue, task)["state"] for task in tasks],
                         ["completed" if task == "unaware" else "waiting" for task in tasks])
        self.open("again")
        self.start()
        self.assertEqual([self.finished(task)["result"] for task in tasks], list(tasks))

    def test_a_timeout_fails_each_handler_that_has_seen_it(self) -> None:
        self.check_timeout((*TOLD, "unaware"))

    def test_so_it_does_in_a_child_process(self) -> None:
        self.check_timeout(("event", "exception"), "--processes", 1)

    def test_a_deploy_releases_each_handler_that_has_seen_it(self) -> None:
        self.check_deploy((*TOLD, "unaware"), "--grace", 0)

    def test_so_it_does_during_the_grace_period_in_a_child_process(self) -> None:
        self.check_deploy(("stopping",), "--grace", 600, "--processes", 1)

    def test_a_cancelled_job_still_completes_by_returning(self) -> None:
        self.enqueue_each("event", "exception")
        self.start()
        for task in "event", "exception":
            self.events.wait("began", task=task)
            self.broker.call(self.job_path(task), method="DELETE")
            eventually(lambda: self.broker.job(self.queue, task)["state"] == "completed")

    def test_a_list_of_children_that_was_cut_short_is_not_stored(self) -> None:
        self.enqueue_each("export")
        sources = {"python": """
            row = app.task(queue=queue, name="row")(lambda: None)

            def rows():
                yield row.call()
                emit("began")
                while not os.path.exists("again"):
                    if current_job().stopping:
                        return
                    time.sleep(0.01)
                yield row.call()

            app.workflow(queue=queue, name="export")(
                lambda: current_job().children("rows", rows).total)
        """, "typescript": """
            const row = app.task('row', { queue }, () => null);
            async function rows(job) {
              emit('began');
              while (!existsSync('again') && !job.stopping) await sleep(10);
              return job.stopping ? [row.call({})] : [row.call({}), row.call({})];
            }
            app.workflow('export', { queue }, async (_, job) =>
              (await job.children('rows', () => rows(job))).total);
        """}
        worker = self.work(**sources)
        self.events.wait("began")
        worker.terminate()
        self.assertEqual(worker.wait(60), 0)
        self.open("again")
        self.work(**sources)
        self.assertEqual(self.finished("export")["result"], 2)


class Workers(ModuleScenario):
    def test_handlers_that_wait_for_their_own_queue_log_the_deadlock(self) -> None:
        for options in ["--concurrency", 1], ["--processes", 1]:
            self.queue += "x"
            self.create_queue()
            self.enqueue("report", "j")
            self.work(*options, python="""
                page = app.task(queue=queue, name="page", track=True)(lambda: 1)
                app.task(queue=queue, name="report")(lambda: page.enqueue().result())
            """, typescript="""
                const page = app.task('page', { queue, track: true }, () => 1);
                app.task('report', { queue }, async () => (await page.enqueue({})).result());
            """)
        eventually(lambda: self.log().count("that is a deadlock; use `invoke`") == 2)

    @only("typescript")
    def test_a_handler_that_exits_is_not_a_clean_stop(self) -> None:
        self.create_queue()
        self.enqueue("script", "j")
        worker = self.work(typescript="""
            app.task('script', { queue }, () => sleep(1).then(() => process.exit(0)));
        """)
        self.assertEqual(worker.wait(60), 1)
        self.assertRegex(self.log(), "job j of task script .* has ended the worker with status 0")

    def test_process_1_takes_no_job_after_a_sigterm_during_its_import(self) -> None:
        unshare = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"]
        if not which("unshare") or subprocess.call([*unshare, "true"]):
            self.skipTest("this user cannot create a PID namespace")
        self.create_queue()
        self.enqueue("idle", "j")
        python = 'app.task(queue=queue, name="idle")(lambda: None); emit("importing"); block("go")'
        for count, pause in enumerate(["block('go');", "await wait('go');"], 1):
            (self.folder / "go").unlink(missing_ok=True)
            self.write(python=python, typescript=(
                f"app.task('idle', {{ queue }}, () => null); emit('importing'); {pause}"))
            launcher = self.spawn([*unshare, *COMMANDS[self.language]])
            self.events.wait("importing", count)
            children = Path(f"/proc/{launcher.pid}/task/{launcher.pid}/children")
            os.kill(int(children.read_text()), signal.SIGTERM)
            self.open("go")
            self.assertIn(launcher.wait(60), (0, 143))
            self.assertEqual(self.broker.job(self.queue, "j")["state"], "waiting")
