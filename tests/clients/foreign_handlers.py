"""The worker that runs a command, or calls an endpoint, for each job."""
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterable
from datetime import datetime, timedelta, timezone
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.request import urlopen

from harness.scenario import WORK, Scenario
from queen_broker import Throttled
from support.broker import reserve_port
from support.runner import slow
from support.waiting import eventually

EXAMPLES = Path(os.environ["QUEEN_CLIENTS_ROOT"]) / "examples/handlers"
SCRIPT = """import json, sys
args = json.load(sys.stdin)["args"]
print(args["out"] * args.get("times", 1))
print("it said no", file=sys.stderr)
sys.exit(args["status"])"""
UNAVAILABLE = (503, {}, {"error": "unavailable"})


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
                command, stderr=log, cwd=self.folder, process_group=0,
                env={**os.environ, "QUEEN_URL": self.broker.url, **env}))
        self.addCleanup(process.kill)
        return process

    def work(self, *options: object, **env: str) -> subprocess.Popen:
        return self.spawn("node", WORK / "typescript/dist/cli.js", "worker", "--queue", self.queue,
                          *options, **env)

    def push(self, name: str, **args: object) -> None:
        self.broker.call("push", {"items": [{"queue": self.queue, "jobId": name, "partition": name,
                                             "payload": {"task": "resize", "args": args}}]})

    def logged(self, text: str) -> None:
        eventually(lambda: text in self.log.read_text())

    def lines(self, name: str, count: int) -> list[str]:
        """Waits for the lines that commands write to a file."""
        (file := self.folder / name).touch()
        eventually(lambda: file.read_text().count("\n") >= count)
        return file.read_text().splitlines()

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
        self.push("cut", status=done, out="😀x", times=20_000)
        unstorable = {"surrogate": '["\\ud83d"]', "deep": "[" * 510 + "]" * 510}
        for name, out in unstorable.items():
            self.push(name, status=done, out=out)
        self.push("nested", status=done, out="[" * 509 + "]" * 509)
        for name, out in unstorable.items():
            self.assertEqual(self.ended(name, "completed"), out)
        self.assertIsInstance(self.ended("nested", "completed"), list)
        self.assertEqual(self.ended("cut", "completed")["end"], "x" + "😀x" * 666)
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

    def test_the_process_groups_end_with_a_killed_worker(self) -> None:
        worker = self.work("--exec", "sh", "--", "-c",
                           "read job; trap '' TERM; sleep 600 & trap 'echo >>warned' TERM; "
                           "echo $$ $! >>pids; wait; wait")
        self.push("a")
        self.push("b")
        pids = " ".join(self.lines("pids", 2)).split()
        os.killpg(worker.pid, signal.SIGKILL)
        eventually(lambda: not any(Path("/proc", pid, "cwd").exists() for pid in pids))
        self.lines("warned", 2)

    def test_status_0_after_sigterm_completes_only_a_cancelled_job_with_a_result(self) -> None:
        worker = self.work("--exec", "sh", "--grace", "0", "--", "-c",
                           "text=$(grep -o -m1 completed); trap 'echo $text; exit 0' TERM; "
                           "echo >>ready; sleep 600 & wait")
        for name in "cancelled", "completed", "j":
            self.push(name)
        self.lines("ready", 3)
        for name in "cancelled", "completed":
            self.broker.call(f"jobs/{self.escaped_queue}/{name}", method="DELETE")
            self.ended(name, name)
        worker.terminate()
        self.assertEqual(worker.wait(), 0)
        job = self.broker.job(self.queue, "j")
        self.assertEqual((job["state"], job["errors"]), ("waiting", []))

    def test_numbers_are_exact(self) -> None:
        numbers = (f'[1234567890123456789,-9007199254740993,1{"0" * 30},0.{"1" * 30},1e400,1e-400,'
                   r'"\"1234567890123456789\\",9007199254740993,1.5]')
        self.create_queue(maxRunning=1)  # the second job arrives with the ack of the first
        for name in "ab":
            item = {"queue": self.queue, "jobId": name, "headers": {"n": 2**63 - 1},
                    "payload": {"task": "resize", "args": {"n": "NUMBERS", "width": 800.0}}}
            self.broker.call("push", json.dumps({"items": [item]})
                             .replace('"NUMBERS"', numbers).encode())
        self.work("--exec", "tee", "--concurrency", "1", "--", "-a", "input")
        for line in self.lines("input", 2):
            self.assertIn(f'"args":{{"n":{numbers},"width":800}}', line)
            self.assertEqual(json.loads(line)["headers"], {"n": 2**63 - 1})
        self.assertEqual(self.ended("a", "completed")["args"]["n"], json.loads(numbers))

    def test_standard_error_is_logged_as_text_while_the_command_runs(self) -> None:
        os.mkfifo(self.folder / "gate")
        self.work("--exec", "sh", "--", "-c",
                  r"printf '\033[31mred\033[0m \033[2J\302\233\r\nhalf \303' >&2; "
                  r"cat gate; printf '\251' >&2")
        self.push("j")
        self.logged("red")
        (self.folder / "gate").write_text("")
        self.assertIsNone(self.ended("j", "completed"))
        self.assertRegex(self.log.read_bytes().decode(), r"(?m)^red \\x1b\[2J\\x9b\nhalf é\n\Z")

    def flood_an_unread_log(self, *options: str) -> Any:
        """Returns the worker and the reader of its log, after a job has logged 8,000 long lines."""
        os.mkfifo(self.log)
        reader = self.enterContext(open(os.open(self.log, os.O_RDONLY | os.O_NONBLOCK), "rb"))
        self.push("j")
        worker = self.work(*options, "--exec", "sh", "--", "-c", "seq -f %0999g. 8000 >&2")
        self.ended("j", "completed")
        return worker, reader

    def test_a_stalled_log_drops_lines_and_counts_them(self) -> None:
        (_, reader), text = self.flood_an_unread_log(), bytearray()

        def report() -> Any:
            text.extend(reader.read() or b"")
            return re.search(rb"dropped (\d+) lines", text[-1000:])

        dropped = int(eventually(report)[1])
        self.assertEqual(len(re.findall(rb"(?m)^\d{999}\.$", text)) + dropped, 8000)

    def test_a_stalled_log_does_not_prevent_the_exit(self) -> None:
        worker, _ = self.flood_an_unread_log("--drain")
        self.assertEqual(worker.wait(60), 0)

    def test_an_error_has_the_end_of_both_outputs(self) -> None:
        self.work("--exec", "sh", "--log-jobs", "--", "-c",
                  r"seq 30000 >&2; echo warning >&2; seq 2000; printf 'fatal\007'; exit 65")
        self.push("j")
        self.assertRegex(self.ended("j", "dead"), r"(?s)warning\nstandard output: .*fatal\\x07")
        self.logged(f"job j of queue {self.queue}: warning\n")

    def test_a_line_of_progress_is_not_a_delay(self) -> None:
        self.work("--exec", "sh", "--", "-c", "echo sending invoice 4711; exit 75")
        self.push("j")
        due = datetime.fromisoformat(eventually(lambda: self.broker.job(self.queue, "j")["runAt"]))
        self.assertLessEqual(due, datetime.now(timezone.utc) + timedelta(seconds=10))

    def test_both_libraries_take_only_a_whole_number_or_date_as_a_delay(self) -> None:
        date = "Wed, 21 Oct 2099 07:28:00 GMT"
        dates = [date, f" {date} ", "Sunday, 21-Oct-46 07:28:00 GMT", "Thu Oct  1 07:28:00 2099",
                 "Wed Oct 21 07:28:00 UTC 2099", "21 Oct 2099 07:28 +0200", "2099-10-21T07:28:00Z"]
        others = ["invoice 4711", "step 1", "3/4", "May 4711", "1\n2", "30 rows", f"{date} done",
                  f"due {date}", "sent, 21 Oct 2099 07:28:00", f"21 Oct {'9' * 30} 07:28:00"]
        delays = {"30": 30, "5m": 300} | dict.fromkeys(dates, 604_800) | dict.fromkeys(others, 10)
        program = ("process.argv.slice(1).map((each) => require('./dist/cjs/base/errors.js')"
                   ".Throttled.fromRetryAfter(each).delayMs / 1000).join(' ')")
        output = subprocess.check_output(["node", "-p", program, *delays], cwd=WORK / "typescript")
        self.assertEqual(dict(zip(delays, map(float, output.split()))), delays)
        self.assertEqual({each: Throttled.from_retry_after(each).delay for each in delays}, delays)

    def test_a_script_that_cannot_start_is_named_before_the_first_job(self) -> None:
        (script := self.folder / "script").touch(0o755)
        for line, problem in [("/usr/bin/env absent", "needs the interpreter absent"),
                              ("/bin/sh\r", "has Windows line endings")]:
            script.write_text(f"#!{line}\n")
            self.work("--exec", "./script")
            self.logged(f"./script {problem}")
        script.write_text("#!/bin/absent\n")
        self.push("j")
        self.assertIn("needs the interpreter /bin/absent", self.ended("j", "dead", 2))

    def test_groups_consume_a_stream_and_change_no_option(self) -> None:
        self.queue += " stream"
        self.broker.push(self.queue, ["old"])
        options = self.broker.options(self.queue)
        starts = {"first": [], "dated": ["--start", "2020-01-01T00:00Z"], "new": ["--start", "new"]}
        for group, start in starts.items():
            self.work("--exec", "sh", "--group", group, *start, "--", "-c", f"cat >>{group}")
        self.work("--exec", "sh", "--start", "all", "--", "-c", "cat >>unnamed")
        eventually(lambda: any((each["name"], each["queueName"]) == ("new", self.queue)
                               for each in self.broker.call("consumer-groups")))
        self.broker.push(self.queue, [{"task": "resize", "args": {}}])
        for group in [*starts, "unnamed"]:
            expected = [(0, None, "old"), (1, "resize", {})][group == "new":]
            jobs = map(json.loads, self.lines(group, len(expected)))
            self.assertEqual([(job["offset"], job["task"], job["args"]) for job in jobs], expected)
        self.assertEqual(self.broker.options(self.queue), options)

    def test_mistakes_are_rejected_before_the_first_job(self) -> None:
        for options in (["--exec", "sh -c true"], ["--http", "localhost:80"],
                        ["--http", self.url, "--secret-file", "missing"],
                        ["--exec", "cat", "--start", "new"], ["--exec", "cat", "--group", ""],
                        ["--exec", "cat", "--group", "g", "--start", "today"]):
            self.assertEqual(self.work(*options).wait(), 2)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        args = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["args"]
        self.server.requests.append(
            (self.path, self.headers["Authorization"], "User-Agent" in self.headers))
        if args.get("waits"):
            self.server.gate.wait()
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
        server.requests, server.gate = [], threading.Event()
        self.addCleanup(server.gate.set)
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        self.addCleanup(server.shutdown)
        return server

    def test_the_status_decides_and_no_redirect_is_followed(self) -> None:
        server = self.serve()
        (self.folder / "secret").write_text("sesame\r\n", "utf-16")
        self.work("--http", self.url, "--secret-file", "secret")
        self.check_outcomes(200, 500, 422, 429)
        for name, args in {"moved": {"status": 307}, "reset": {}}.items():
            self.push(name, **args)
            self.ended(name, "dead", 2)
        self.assertEqual(set(server.requests), {("/jobs", "Bearer sesame", True)})

    def test_a_503_uses_a_retry_that_waits_for_its_header_or_a_longer_back_off(self) -> None:
        self.serve()
        for name, back_off, delay in ("short", 1000, 600_000), ("long", 900_000, 900_000):
            self.create_queue(retryDelay=back_off)
            proxy = self.proxy()
            worker = self.work("--http", self.url, QUEEN_URL=proxy.url)
            self.push(name, status=503)
            [ack] = eventually(lambda: proxy.bodies("ack"))[0]["acknowledgments"]
            self.assertEqual((ack["status"], ack["errorType"], ack["delayMs"]),
                             ("failed", "EndpointError", delay))
            worker.terminate()
            self.assertEqual(worker.wait(), 0)

    def test_a_timeout_is_a_failed_attempt(self) -> None:
        self.serve()
        self.work("--http", self.url, "--timeout", "0.5")
        self.push("j", hangs=True)
        self.assertIn("timed out", self.ended("j", "dead", 2))

    def lose_the_endpoint(self, ack_faults: Iterable[object]) -> subprocess.Popen:
        """Returns a worker that could not send the job `j`, once it logs that it takes no jobs."""
        server, proxy = self.serve(), self.proxy()
        worker = self.work("--http", self.url, "--retries", "0", QUEEN_URL=proxy.url)
        self.push("first", status=204)
        self.ended("first", "completed")
        server.shutdown()
        server.server_close()
        proxy.inject("ack", ack_faults)
        self.push("j", status=204)
        self.logged("taking no jobs")
        return worker

    def test_a_failure_to_connect_uses_no_retry_and_pauses_the_pops(self) -> None:
        worker = self.lose_the_endpoint([UNAVAILABLE])  # the log has to wait for the second attempt
        self.assertEqual(self.broker.depth(self.queue), (1, 0))
        self.serve()
        self.ended("j", "completed")
        worker.terminate()
        self.assertEqual(worker.wait(), 0)

    def test_a_failure_to_connect_is_logged_even_if_the_broker_takes_no_acks(self) -> None:
        self.lose_the_endpoint(itertools.repeat(UNAVAILABLE))
        self.assertEqual(self.broker.depth(self.queue), (0, 1))

    def test_running_jobs_continue_while_the_endpoint_restarts(self) -> None:
        old = self.serve()
        health = self.enterContext(reserve_port()).getsockname()[1]
        self.work("--http", self.url, "--grace", "0", "--health-port", str(health))
        self.push("long", status=204, waits=True)
        eventually(lambda: old.requests)
        old.shutdown()
        old.socket.close()
        self.push("short", status=204)
        self.logged("taking no jobs")
        urlopen(f"http://127.0.0.1:{health}").close()
        new = self.serve()
        self.ended("short", "completed")
        self.assertEqual(len(new.requests), 1)
        old.gate.set()
        self.ended("long", "completed")

    def test_a_new_group_exists_before_its_endpoint_does(self) -> None:
        self.push("old", status=204)
        options = "--http", self.url, "--group", "g", "--start", "new"
        first = self.work(*options)
        path = f"resources/queues/{self.escaped_queue}"
        eventually(lambda: self.broker.call(f"{path}/options")["consumerGroups"] == ["g"])
        self.push("new", status=204)
        first.terminate()
        self.assertEqual(first.wait(), 0)
        server = self.serve()
        self.assertEqual(self.work(*options, "--drain").wait(), 0)
        self.assertEqual(len(server.requests), 1)

    def test_a_worker_without_its_endpoint_is_listed_and_takes_no_job(self) -> None:
        self.push("j", status=204)
        stopped, draining = (self.work("--http", self.url, "--log-jobs", *drain)
                             for drain in ([], ["--drain"]))
        path = f"workers?queue={self.escaped_queue}"
        eventually(lambda: len(self.broker.call(path)["workers"]) == 2)
        stopped.terminate()
        self.assertEqual(stopped.wait(), 0)
        self.assertNotIn("started attempt", self.log.read_text())
        self.serve()
        self.assertEqual(draining.wait(), 0)
        self.ended("j", "completed")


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
