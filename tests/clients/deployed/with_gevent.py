"""The Python library, whenever and however gevent patches."""
import sys

from support.runner import slow

from .case import Deployment

WORKER = (sys.executable, "-m", "queen_broker", "worker", "patched:app", "--grace", "600")


class Producer(Deployment):
    def assert_enqueues(self, actions: str, jobs: int) -> None:
        self.assert_exits(self.start(sys.executable, "green.py", *actions.split()))
        self.assertNotRegex(self.output, "Traceback|failed|Unclosed|never awaited")
        self.assertEqual(self.broker.depth(self.queue), (jobs, 0))

    @slow
    def test_a_patch_before_the_import(self) -> None:
        self.assert_enqueues("patch enqueue", 20)

    def test_a_patch_after_the_import(self) -> None:
        self.assert_enqueues("load patch enqueue", 20)

    @slow
    def test_a_patch_after_an_enqueue(self) -> None:
        self.assert_enqueues("enqueue patch enqueue", 40)

    @slow
    def test_a_patch_after_a_fork(self) -> None:
        self.assert_enqueues("enqueue fork patch enqueue", 60)

    def test_a_fork_after_a_patch(self) -> None:
        self.assert_enqueues("patch enqueue fork enqueue", 60)

    @slow
    def test_a_patch_that_leaves_threads(self) -> None:
        self.assert_enqueues("patch_except_threads enqueue", 20)

    @slow
    def test_a_patch_that_leaves_select(self) -> None:
        self.assert_enqueues("patch_except_select enqueue", 20)

    def test_an_event_loop_of_the_application(self) -> None:
        self.assert_enqueues("patch enqueue_async enqueue enqueue_async", 60)

    @slow
    def test_a_patch_while_an_event_loop_runs(self) -> None:
        self.assert_enqueues("enqueue patch_in_event_loop", 21)

    @slow
    def test_real_threads_after_greenlets(self) -> None:
        self.assert_enqueues("patch enqueue enqueue_in_real_threads", 40)

    @slow
    def test_real_threads_before_greenlets(self) -> None:
        self.assert_enqueues("patch enqueue_in_real_threads enqueue", 40)

    def test_certificates_are_verified_after_a_late_patch(self) -> None:
        for name in ("own", "other"):
            self.assert_exits(self.start(*(
                "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=q "
                f"-addext subjectAltName=DNS:localhost -keyout {name}.key -out {name}").split()))
        secure = self.second_broker(
            f"tls: {{certificate: 'file:{self.folder}/own', key: 'file:{self.folder}/own.key'}}")
        self.environment.update(QUEEN_URL=f"https://localhost:{secure.port}", QUEEN_CA_FILE="own")
        self.assert_enqueues("load patch enqueue", 20)
        self.environment.update(QUEEN_CA_FILE="", SSL_CERT_FILE="own")
        self.assert_enqueues("load patch enqueue", 40)
        self.environment.update(QUEEN_CA_FILE="other")
        self.assert_exits(self.start(sys.executable, "green.py", "load", "patch", "enqueue"), 1)
        self.assertIn("CERTIFICATE_VERIFY_FAILED", self.output)


class Worker(Deployment):
    def assert_drains(self, action: str) -> None:
        self.enqueue("ada", "grace")
        self.assert_exits(self.start(sys.executable, "green.py", action, "drain"))
        self.assertEqual((self.output.count("sent to"), self.broker.depth(self.queue)), (2, (0, 0)))

    @slow
    def test_a_patch_before_the_import(self) -> None:
        self.assert_drains("patch")

    @slow
    def test_a_patch_that_leaves_threads(self) -> None:
        self.assert_drains("patch_except_threads")

    @slow
    def test_a_patch_in_a_start_hook(self) -> None:
        self.assert_drains("patch_on_start")

    def test_the_command_runs_plain_and_async_handlers_and_stops_gracefully(self) -> None:
        self.create_queue()
        worker = self.start(*WORKER)
        self.wait_for("gevent has patched threading")
        self.broker.call("push", {"items": [
            {"queue": self.queue, "jobId": "a", "payload": {"task": "invite", "args": {}}}]})
        self.wait_for("sent to grace")
        self.hold("job")
        self.broker.push(self.queue, [{"task": "welcome", "args": {"to": "ada"}}] * 2)
        self.wait_for("at job", 4)
        worker.terminate()
        self.wait_for("stopping;")
        self.release("job")
        self.assert_exits(worker)
        self.assertEqual(self.broker.depth(self.queue), (0, 0))
        self.assertNotIn("Traceback", self.output)

    def test_child_processes_are_rejected(self) -> None:
        self.assert_exits(self.start(*WORKER, "--processes", "1"), 1)
        self.assertIn("--processes does not work after gevent", self.output)
