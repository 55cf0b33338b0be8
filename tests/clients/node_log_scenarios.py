"""The stored log in Node: a child that logs faster than it can send, long lines, and retries."""
import re

from harness.output import OutputScenario
from harness.scenario import only
from support.waiting import eventually

CHATTY = """
    console.info = () => undefined; // standard output has the events
    function talk({ lines, size }, job) {
      for (let n = 0; n < lines; n++) {
        console.info(`${n} `.padEnd(size, 'x'));
        if (n % 100 === 0) job.write(n);
      }
    }
    app.task('talk', { queue, track: true }, talk);
    app.task('linger', { queue, track: true }, (args, job) => (talk(args, job), wait('never')));
    app.workflow('flow', { queue }, async (args, job) => {
      await job.step('talk', () => talk(args, job));
      process.kill(process.pid, 'SIGKILL');
    });
"""


class ChildProcesses(OutputScenario):
    def assert_has_the_newest_lines(self, total):
        self.follow("j")
        self.assertEqual(self.shown("j"), list(range(0, total, 100)))
        numbers = [int(each[3].split()[0]) for each in self.lines("j") if each[3][0].isdigit()]
        newest = 2**20 // 8100  # a line has its time and level beside its 8,000 characters
        self.assertEqual(numbers[-newest:], list(range(total - newest, total)))
        self.assertEqual(numbers, sorted(set(numbers)))

    @only("typescript")
    def test_a_synchronous_loop_keeps_its_newest_lines_and_all_values_in_bounded_memory(self):
        self.work("--processes", 1, "--max-memory", 250, typescript=CHATTY)
        self.enqueue("talk", "j", lines=50_000, size=8000)
        job = self.finished("j")
        self.assertEqual((job["state"], job["attempts"]), ("completed", 1), job)
        self.assert_has_the_newest_lines(50_000)
        self.assertEqual(self.lines("j")[-1][3], "attemptEnded")

    @only("typescript")
    def test_the_waiting_lines_are_sent_while_their_job_runs(self):
        self.work("--processes", 1, typescript=CHATTY)
        self.enqueue("linger", "j", lines=2000, size=8000)
        eventually(lambda: self.last_line().startswith("1999 "))

    @only("typescript")
    def test_the_waiting_lines_precede_the_save_of_their_step(self):
        self.work("--processes", 1, typescript=CHATTY)
        self.enqueue("flow", "j", lines=2000, size=8000)
        self.assert_has_the_newest_lines(2000)

    def last_line(self):
        path, line = self.job_path("j"), {"offset": 0, "text": ""}
        while lines := self.broker.call(f"{path}/log?after={line['offset']}")["lines"]:
            line = lines[-1]
        return line["text"]


RETRIED = """
    let runs = 0;
    const quiet = app.task('quiet', { queue, track: true, retries: 0 }, () => {
      if (runs++ === 0) throw new Error('not yet');
    });
    async function retry() {
      const handle = await quiet.enqueue({}, { jobId: 'j' });
      await handle.result().catch(() => handle.retry());
      await handle.result();
      await follow('j');
    }
"""


class Lines(OutputScenario):
    @only("typescript")
    def test_a_long_line_loses_its_middle_and_no_part_of_a_character(self):
        texts = ["x" * 8192, "start" + "x" * 8185 + "end",
                 *("a" * shift + "\U0001f600" * 3000 + "z" * shift for shift in range(4))]
        self.work(typescript="""
            console.info = () => undefined;
            app.task('long', { queue, track: true }, ({ texts }) => {
              for (const text of texts) console.info(text);
            });
        """)
        self.enqueue("long", "j", texts=texts)
        self.finished("j")
        lines = self.broker.call(f"{self.job_path('j')}/log")["lines"]
        whole, *cut = [each["text"] for each in lines[1:-1]]
        self.assertEqual(whole, texts[0])
        for text, stored in zip(texts[1:], cut, strict=True):
            head, count, tail = re.split(r"\n\[\.\.\. (\d+) bytes cut \.\.\.\]\n", stored)
            self.assertTrue(text.startswith(head) and text.endswith(tail))
            self.assertEqual(len(head.encode()), len(tail.encode()))
            self.assertEqual(len((head + tail).encode()) + int(count), len(text.encode()))
            self.assertIn(len(stored.encode()), range(8180, 8193))

    def check_retry(self, start):
        self.program(typescript=RETRIED + start + "await retry();")
        self.assertEqual([each[1::2] for each in self.lines("j")], [
            ("info", "attemptStarted"), ("error", "attemptEnded"),
            ("info", "attemptStarted"), ("info", "attemptEnded")])

    @only("typescript")
    def test_the_log_of_a_dead_job_shows_its_retry_although_that_logs_nothing(self):
        self.check_retry("    app.start();")

    @only("typescript")
    def test_so_it_does_in_the_test_mode(self):
        self.check_retry("    (await import('queen-broker/testing')).capture(app);")

    @only("typescript")
    def test_the_error_of_a_write_through_a_limiter_names_its_remedy_which_works(self):
        self.work(typescript="""
            import { AsyncResource } from 'node:async_hooks';
            const limiter = new AsyncResource('limiter'); // its context is not that of any step
            app.workflow('limited', { queue, retries: 0 }, ({ binds }, job) => {
              const write = () => job.write('value');
              const call = () => limiter.runInAsyncScope(binds ? AsyncResource.bind(write) : write);
              return job.step('write', call);
            });
        """)
        self.enqueue("limited", "unbound")
        self.enqueue("limited", "bound", binds=True)
        self.assertIn("AsyncResource.bind", self.finished("unbound")["lastError"])
        self.follow("bound")
        self.assertEqual(self.shown("bound"), ["value"])
