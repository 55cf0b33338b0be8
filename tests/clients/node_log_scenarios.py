"""The stored log of a job whose Node child process logs faster than it can send."""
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
        self.assertGreater(len(numbers), 100)
        self.assertEqual(numbers, list(range(total - len(numbers), total)))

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
        line = {"offset": 0, "text": ""}
        while lines := self.broker.call(f"{self.job_path('j')}/log?after={line['offset']}")["lines"]:
            line = lines[-1]
        return line["text"]
