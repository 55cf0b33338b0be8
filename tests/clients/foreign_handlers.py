"""The worker that runs a command, or calls an endpoint, for each job."""
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from harness.scenario import WORK, Scenario
from support.broker import reserve_port
from support.runner import slow
from support.waiting import eventually

EXAMPLES = Path(os.environ["QUEEN_CLIENTS_ROOT"]) / "examples/handlers"
SCRIPT = """import json, sys
args = json.load(sys.stdin)["args"]
print(args["out"] * args.get("times", 1))
print("it said no", file=sys.stderr)
sys.exit(args["status"])"""


class Foreign(Scenario):
    def setUp(self) -> None:
        super().setUp()
        self.create_queue(retryDelay=0, retryLimit=1)
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = self.folder / "log"
        self.port = self.enterContext(reserve_port()).getsockname()[1]
        self.url = f"http://127.0.0.1:{self.port}/jobs"

    def spawn(self, *command: object, **env: str) -> subprocess.Popen:
        with self.log.open("a") as log:
            process = self.enterContext(subprocess.Popen(
                command, stderr=log, cwd=self.folder,
                env={**os.environ, "QUEEN_URL": self.broker.url, **env}))
        self.addCleanup(process.kill)
        return process

    def work(self, *options: object, **env: str) -> subprocess.Popen:
        return self.spawn("node", WORK / "typescript/dist/cli.js", "worker", "--queue", self.queue,
                          *options, **env)

    def push(self, name: str, **args: object) -> None:
        self.broker.call("push", {"items": [{"queue": self.queue, "jobId": name, "partition": name,
                                             "payload": {"task": "resize", "args": args}}]})

    def ended(self, name: str, state: str, attempts: int = 1) -> Any:
        """Returns the result or the last error."""
        job = eventually(lambda: (job := self.broker.job(self.queue, name))["finishedAt"] and job)
        self.assertEqual((job["state"], job["attempts"]), (state, attempts), job)
        return job.get("result" if state == "completed" else "lastError")

    def check_outcomes(self, done: int, failed: int, hopeless: int, throttled: int) -> None:
        for name, status, out in [("json", done, '{"a": 1}'), ("text", done, "$(id) é"),
                                  ("failed", failed, "it said no"), ("throttled", throttled, "600"),
                                  ("hopeless", hopeless, "it said no")]:
            self.push(name, status=status, out=out)
        self.push("long", status=done, out="x", times=5_000_000)
        self.assertEqual(self.ended("json", "completed"), {"a": 1})
        self.assertEqual(self.ended("text", "completed"), "$(id) é")
        self.assertEqual(self.ended("long", "completed"), {"truncated": True, "end": "x" * 2000})
        self.assertIn(f"status {failed}: it said no", self.ended("failed", "dead", 2))
        self.assertIn(f"status {hopeless}: it said no", self.ended("hopeless", "dead"))
        path = f"resources/queues/{self.escaped_queue}/limits"
        self.assertEqual(eventually(lambda: self.broker.call(path)["heldKeys"])[0]["key"],
                         "throttled")


class Commands(Foreign):
    def test_the_exit_status_decides(self) -> None:
        self.work("--exec", sys.executable, "--", "-IS", "-c", SCRIPT)
        self.check_outcomes(0, 1, 65, 75)

    def test_a_plain_message_arrives_as_the_arguments(self) -> None:
        self.broker.call("push", {"items": [{"queue": self.queue, "jobId": "j", "payload": [1]}]})
        self.assertEqual(self.work("--exec", "cat", "--drain").wait(), 0)
        self.assertLessEqual({"task": None, "args": [1], "jobId": "j", "attempt": 1}.items(),
                             self.ended("j", "completed").items())

    def test_a_timeout_or_a_cancellation_ends_the_process_group(self) -> None:
        for name, timeout in (("dead", "2"), ("cancelled", "1h")):
            (file := self.folder / name).touch()
            self.push(name)
            worker = self.work("--exec", "sh", "--timeout", timeout, "--retries", "0", "--", "-c",
                               f"trap '' TERM; sleep 600 & echo $! >{name}; wait")
            process = Path("/proc", eventually(file.read_text).strip())
            if name == "cancelled":
                self.broker.call(f"jobs/{self.escaped_queue}/{name}", method="DELETE")
            self.ended(name, name)
            eventually(lambda: not (process / "cwd").exists())
            worker.terminate()
            self.assertEqual(worker.wait(), 0)

    def test_mistakes_are_rejected_before_the_first_job(self) -> None:
        for options in (["--exec", "sh -c true"], ["--http", "localhost:80"],
                        ["--http", self.url, "--secret-file", "missing"]):
            self.assertEqual(self.work(*options).wait(), 2)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        args = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["args"]
        self.server.requests.append((self.path, self.headers["Authorization"]))
        if "status" in args:
            self.send_response_only(args["status"])
            self.send_header("Retry-After", "600")
            self.send_header("Location", "/elsewhere")
            self.end_headers()
            self.wfile.write((args.get("out", "") * args.get("times", 1)).encode())
        elif args.get("hangs"):
            self.rfile.read()


class Endpoints(Foreign):
    def serve(self) -> ThreadingHTTPServer:
        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", self.port), Handler))
        server.requests = []
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        self.addCleanup(server.shutdown)
        return server

    def test_the_status_decides_and_no_redirect_is_followed(self) -> None:
        server = self.serve()
        (self.folder / "secret").write_text("sesame\r\n", "utf-16")
        self.work("--http", self.url, "--secret-file", "secret")
        self.check_outcomes(200, 503, 422, 429)
        for name, args in {"moved": {"status": 307}, "reset": {}}.items():
            self.push(name, **args)
            self.ended(name, "dead", 2)
        self.assertEqual(set(server.requests), {("/jobs", "Bearer sesame")})

    def test_a_timeout_is_a_failed_attempt(self) -> None:
        self.serve()
        self.work("--http", self.url, "--timeout", "0.5")
        self.push("j", hangs=True)
        self.assertIn("timed out", self.ended("j", "dead", 2))

    def test_a_failure_to_connect_uses_no_retry_and_pauses_the_pops(self) -> None:
        server = self.serve()
        worker = self.work("--http", self.url, "--retries", "0")
        self.push("first", status=204)
        self.ended("first", "completed")
        server.shutdown()
        server.server_close()
        self.push("j", status=204)
        eventually(lambda: "taking no jobs" in self.log.read_text())
        self.assertEqual(self.broker.depth(self.queue), (1, 0))
        self.serve()
        self.ended("j", "completed")
        worker.terminate()
        self.assertEqual(worker.wait(), 0)


@slow
class Examples(Foreign):
    def require(self, program: str) -> None:
        if not shutil.which(program):
            self.skipTest(f"{program} is not installed")

    def check(self) -> None:
        self.push("good", width=800, height=600)
        self.push("bad", width=0, height=600)
        self.assertEqual(self.ended("good", "completed"), {"width": 200, "height": 150})
        self.assertIn("the width must be positive", self.ended("bad", "dead"))

    def test_shell(self) -> None:
        self.work("--exec", EXAMPLES / "resize.sh")
        self.check()

    def test_go(self) -> None:
        self.require("go")
        build = self.spawn("go", "build", EXAMPLES / "resize.go", GOPROXY="off",
                           GOCACHE=str(self.folder / "cache"))
        self.assertEqual(build.wait(), 0, self.log.read_text())
        self.work("--exec", "./resize")
        self.check()

    def test_php(self) -> None:
        self.require("php")
        secret = {"QUEEN_HANDLER_SECRET": "sesame"}
        self.spawn("php", "-S", f"127.0.0.1:{self.port}", EXAMPLES / "resize.php", **secret)
        self.work("--http", self.url, **secret)
        self.check()
