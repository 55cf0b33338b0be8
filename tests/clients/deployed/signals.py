"""One request to stop lets the running jobs finish, however often it arrives."""
import json
import shlex
import sys
from signal import SIGINT, SIGTERM, SIGUSR2
from time import monotonic

from support.runner import slow
from support.waiting import eventually

from .case import Deployment, Process, family, send


class Signals:
    command: tuple[str, ...]
    program: tuple[str, ...]
    raising: tuple[str, ...]

    def start_jobs(self, *command: str) -> Process:
        self.hold("job")
        self.enqueue("ada", "grace")
        process = self.start(*command)
        self.wait_for("at job", 2)
        return process

    def assert_jobs_finish(self) -> None:
        self.release("job")
        self.wait_for("sent to", 2)
        self.wait_until_finished()

    def stop_service(self, *command: str) -> Process:
        """Signals every process. The first comes last, so that its copy is a separate signal."""
        process = self.start_jobs(*command)
        send(SIGTERM, *family(process.pid)[1:] or [process.pid])
        self.wait_for("stopping;")
        process.terminate()
        self.assert_jobs_finish()
        return process

    def repeat_until_exit(self, process: Process, number: int) -> None:
        eventually(lambda: process.send_signal(number) or process.poll() is not None)

    def test_under_npm(self) -> None:
        scripts = {"start": f"exec {shlex.join(self.command)}"}
        (self.folder / "package.json").write_text(json.dumps({"scripts": scripts}))
        self.assert_exits(self.stop_service("npm", "start"))

    def test_under_tini(self) -> None:
        self.assert_exits(self.stop_service("tini", "-s", "--", *self.command))

    def test_under_timeout(self) -> None:
        self.assert_exits(self.stop_service("timeout", "600", *self.command))

    @slow
    def test_with_child_processes_under_tini(self) -> None:
        self.assert_exits(self.stop_service("tini", "-sg", "--", *self.command, "--processes", "2"))

    def test_sigterm_is_harmless_until_the_process_has_exited(self) -> None:
        self.hold("stop", "exit")
        worker = self.stop_service(*self.command)
        for place in ("stop", "exit"):
            self.wait_for(f"at {place}")
            worker.terminate()
            self.release(place)
        self.assert_exits(worker)

    @slow
    def test_a_worker_that_is_stopped_during_its_start_takes_no_job(self) -> None:
        self.hold("start")
        self.enqueue("ada")
        worker = self.start("timeout", "600", *self.command)
        self.wait_for("at start")
        send(SIGTERM, *reversed(family(worker.pid)))
        self.release("start")
        self.assert_exits(worker)
        self.assertEqual(self.broker.depth(self.queue), (1, 0))

    @slow
    def test_a_child_that_is_signalled_while_it_loads_does_not_fail_the_worker(self) -> None:
        self.environment["PYTHONPATH"] = f"site:{self.environment['PYTHONPATH']}"
        self.hold("child")
        worker = self.start(*self.command, "--processes", "1")
        self.wait_for("at child")
        send(SIGTERM, *family(worker.pid)[1:])
        self.wait_for("at child", 2)
        send(SIGTERM, *family(worker.pid))
        self.release("child")
        self.assert_exits(worker)

    def test_sigint_forces_the_exit_only_a_second_after_the_first(self) -> None:
        worker = self.start_jobs(*self.command)
        before = monotonic()
        self.repeat_until_exit(worker, SIGINT)
        self.assertGreater(monotonic() - before, 0.99)  # a slow machine cannot fail this
        self.assert_exits(worker, -SIGINT)

    @slow
    def test_the_first_sigint_after_sigterm_forces_nothing(self) -> None:
        worker = self.start_jobs(*self.command)
        worker.terminate()
        self.wait_for("stopping;")
        worker.send_signal(SIGINT)
        self.assert_jobs_finish()
        self.assert_exits(worker)

    def test_a_program_that_outlives_its_worker_ignores_a_copy_and_can_be_ended_later(self) -> None:
        self.hold("end")
        program = self.stop_service(*self.program, "work")
        self.wait_for("at end")
        self.repeat_until_exit(program, SIGTERM)
        self.assert_exits(program, -SIGTERM)

    def test_a_program_that_raises_sigterm_again_after_its_worker_exits(self) -> None:
        self.assert_exits(self.stop_service("tini", "-s", "--", *self.raising), 128 + SIGTERM)


class Python(Signals, Deployment):
    command = (sys.executable, "-m", "queen_broker", "worker", "held:app", "--grace", "600")
    program = (sys.executable, "held.py")
    raising = (sys.executable, "raising.py")

    def test_sigterm_can_be_raised_in_other_ways(self) -> None:
        for count, mode in enumerate(("thread", "raise_signal"), 1):
            program = self.start(*self.raising, mode)
            self.wait_for("consuming queue", count)
            program.terminate()
            self.assert_exits(program, -SIGTERM)

    def test_a_copy_does_not_end_a_function_that_could_raise_a_signal(self) -> None:
        program = self.stop_service(*self.raising, "lingers")
        self.wait_for("at end")
        program.terminate()
        self.assert_exits(program)

    @slow
    def test_work_async(self) -> None:
        self.assert_exits(self.stop_service(*self.program, "work_async"))


class TypeScript(Signals, Deployment):
    command = ("node_modules/.bin/queen-broker", "worker", "held.mjs", "--grace", "600")
    program = ("node", "held.mjs")
    raising = ("node", "raising.mjs", "awaits")

    def stop_without_awaiting(self, number: int) -> None:
        program = self.start_jobs("node", "raising.mjs", "hurries")
        program.send_signal(number)
        self.wait_for("stopping;", 2)
        self.assert_jobs_finish()
        self.assert_exits(program, -number)

    def test_a_signal_that_is_raised_again_waits_for_the_jobs_of_every_worker(self) -> None:
        self.stop_without_awaiting(SIGTERM)

    @slow
    def test_sigint_that_is_raised_again_waits_too(self) -> None:
        self.stop_without_awaiting(SIGINT)

    @slow
    def test_a_listener_that_defers_to_others_gets_the_raised_signal(self) -> None:
        self.assert_exits(self.stop_service("node", "raising.mjs", "defers"), -SIGTERM)
        self.assertIn("last listener", self.output)

    def test_the_copy_of_a_launcher_does_not_end_the_clean_up_of_a_program(self) -> None:
        self.assert_exits(self.stop_service("tini", "-s", "--", "node", "raising.mjs", "lingers"))

    def test_a_signal_that_a_program_forwards_to_its_group_does_not_end_its_clean_up(self) -> None:
        self.assert_exits(self.stop_service("node", "raising.mjs", "forwards"))

    @slow
    def test_a_program_ends_if_it_signals_its_group_after_its_worker(self) -> None:
        self.assert_exits(self.stop_service("node", "raising.mjs", "signals-group"), -SIGTERM)

    def test_a_program_without_a_listener_may_ask_for_its_stop_twice(self) -> None:
        program = self.start_jobs("node", "raising.mjs", "recycles")
        program.send_signal(SIGUSR2)
        self.wait_for("asked twice")
        self.assert_jobs_finish()
        self.assert_exits(program)
