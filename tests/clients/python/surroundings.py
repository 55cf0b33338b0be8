"""Proxies, credentials, slow links and the limits of the process."""
import asyncio
import base64
import itertools
import logging
import os
import subprocess
import tempfile
import time
from email.utils import formatdate
from unittest import mock

from harness.proxy import TRICKLE
from queen_broker import App, QueenError, UnavailableError
from queen_broker.testing import capture
from support.runner import slow
from support.waiting import eventually

from .case import WorkerCase

FOREIGN = [(404, {}, "404 page not found"), (500, {}, {"error": "Internal Server Error"}),
           (200, {}, {"status": "ok"})]


class Surroundings(WorkerCase):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(logging, "lastResort", logging.NullHandler()))

    def test_a_response_that_is_not_the_brokers_is_an_outage(self):
        self.create_queue()
        self.enqueue("plain", job_id="a", n=0, result=7)
        proxy = self.proxy()
        for route in ("resources", "pop", "jobs"):
            proxy.inject(route, FOREIGN)
        own = (500, {}, {"error": "ack failed", "code": "store_failed"})
        proxy.inject("ack", [*FOREIGN, (503, {"Retry-After": 3600}, "later"), own])
        self.start(via=proxy, task={"track": True})
        self.assertEqual(self.app(proxy).job(self.queue, "a").result(50), 7)
        self.assert_each_ran_once([0])
        self.assertEqual([each for each in self.events.find("log") if "ordered" in each["text"]],
                         [])

    def test_a_retry_after_date_is_obeyed_and_a_forbidden_page_splits_nothing(self):
        proxy = self.proxy()
        later = formatdate(time.time() + 3600, usegmt=True)
        proxy.inject("push", itertools.repeat((403, {"Retry-After": later}, "Forbidden")))
        task = self.app(proxy, push_timeout=0.5).task(queue=self.queue)(lambda n: None)
        with self.assertRaisesRegex(UnavailableError, "status 403"):
            task.enqueue_many({"n": n} for n in range(50))
        sent = [item["payload"]["args"]["n"] for body in proxy.bodies("push")
                for item in body["items"]]
        self.assertEqual(sent, list(range(len(sent))))

    def test_acks_that_a_proxy_finds_too_large_are_split(self):
        self.create_queue()
        for n in range(12):
            self.enqueue("plain", job_id=str(n), n=n, gate="work", result="x" * 11_000)
        proxy = self.proxy()

        def limit(body):
            if len(self.events.find("end")) < 12:
                return 503, {}, "the acks gather meanwhile"
            return (413, {}, "too large") if len(body) > 25_000 else None

        proxy.inject("ack", itertools.repeat(limit))
        self.start("--concurrency", 12, via=proxy, task={"track": True})
        self.events.wait("start", 12)
        self.open("work")
        self.assert_each_ran_once(range(12))
        self.assertEqual(self.errors(), [])

    def test_credentials_and_headers_are_sent_and_never_logged(self):
        proxy = self.proxy()
        proxy.inject("push", [(502, {}, "down")])
        url = proxy.url.replace("//", "//ada:s%40cret@")
        with self.assertLogs("queen_broker") as logs:
            self.app(url, headers={"X-Team": "mail"}).push(self.queue, 1)
        self.assertNotIn("cret", "".join(logs.output))
        sent = proxy.headers[-1]
        self.assertEqual((sent["Authorization"], sent["X-Team"]),
                         ("Basic " + base64.b64encode(b"ada:s@cret").decode(), "mail"))
        self.assertIn("queen-broker", sent["User-Agent"])
        with self.assertRaises(ValueError) as raised:
            App("htp://ada:secret@host")
        self.assertNotIn("secret", str(raised.exception))

    def test_the_environment_names_a_token_and_a_proxy(self):
        proxy = self.proxy()
        environment = {"http_proxy": proxy.url, "no_proxy": "", "QUEEN_TOKEN": "abc\n"}
        with mock.patch.dict(os.environ, environment):
            self.app("http://queen.invalid").push(self.queue, "through the proxy")
            self.app().push(self.queue, "directly")
        self.assertEqual(proxy.paths, ["/api/v1/capabilities", "/api/v1/push"])
        self.assertEqual([each["Authorization"] for each in proxy.headers], ["Bearer abc"] * 2)
        self.assertEqual(self.broker.depth(self.queue), (2, 0))

    def test_an_invalid_token_or_ca_file_fails_at_once(self):
        self.assertRaisesRegex(ValueError, "token", App, token="a\nb")
        self.assertRaisesRegex(ValueError, "missing.crt", App, tls=self.folder / "missing.crt")
        with self.assertRaisesRegex(QueenError, "token"):
            self.app(token=lambda: "a\nb", push_timeout=3600).push(self.queue, 1)

    @slow
    def test_a_ca_file_is_trusted_and_another_certificate_fails_at_once(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=queen "
            "-addext subjectAltName=IP:127.0.0.1 -keyout key -out crt".split(),
            cwd=folder, check=True, capture_output=True)
        secure = self.second_broker(
            f"tls: {{certificate: 'file:{folder}/crt', key: 'file:{folder}/key'}}")
        self.app(secure, tls=f"{folder}/crt").push(self.queue, 1)
        with mock.patch.dict(os.environ, QUEEN_CA_FILE=f"{folder}/crt"):
            self.app(secure).push(self.queue, 2)
        self.assertEqual(self.broker.depth(self.queue), (2, 0))
        self.assertEqual(self.start(via=secure).wait(60), 1)
        self.events.wait_for_log("certificate")

    @slow
    def test_a_response_may_take_longer_than_the_timeout_while_it_makes_progress(self):
        self.create_queue()
        self.enqueue("plain", job_id="a")
        proxy = self.proxy()
        proxy.inject("jobs", [TRICKLE])  # one attempt of 1 s
        status = self.app(proxy, push_timeout=0).job(self.queue, "a").status()
        self.assertEqual(status.state, "waiting")

    def test_a_host_name_is_resolved_in_an_atexit_hook(self):
        program = ("import atexit, sys, queen_broker; app = queen_broker.App(sys.argv[1]); "
                   "atexit.register(app.push, sys.argv[2], 1)")
        url = self.broker.url.replace("127.0.0.1", "localhost")
        self.run_program("-c", program, url, self.queue).wait(60)
        self.assertEqual(self.broker.depth(self.queue), (1, 0))

    @slow
    def test_many_waits_for_results_share_a_few_connections(self):
        app = self.app()
        task = app.task(queue=self.queue, name="plain", track=True)(lambda result: None)

        async def wait():
            jobs = await task.enqueue_many_async({"result": n} for n in range(1100))
            results = asyncio.gather(*(job.result_async(60) for job in jobs))
            await asyncio.sleep(0)
            await jobs[0].status_async()
            self.start(task={"track": True})
            most = 0
            while not results.done():
                most = max(most, len(os.listdir("/proc/self/fd")))
                await asyncio.wait([results], timeout=0.02)
            return await results, most

        results, most = asyncio.run(wait())
        self.assertEqual(results, list(range(1100)))
        self.assertLess(most, 200)


class Embedding(WorkerCase):
    def test_a_worker_runs_inside_a_host_and_leaves_signals_to_it(self):
        for mode in ("running", "work_async"):
            host = self.run_program("host.py", mode)
            self.enqueue("plain", n=mode)
            self.events.wait("end", n=mode)
            self.stop(host)
            self.events.wait("host stopped", pid=host.pid)

    def test_a_failure_is_logged_while_the_host_goes_on(self):
        host = self.run_program("host.py", "running", declare={"ordering": "sideways"})
        eventually(lambda: [each for each in self.events.find("log", level="ERROR")
                            if "ordering" in each["text"]])
        self.events.wait("unhealthy")
        host.terminate()
        self.assertEqual(host.wait(60), 1)

    def test_a_declaration_after_the_start_is_an_error(self):
        app = self.app()
        task = app.task(queue=self.queue)(lambda: None)

        async def run():
            async with app.running():
                self.assertRaisesRegex(RuntimeError, "before the worker", task.schedule, every=60)

        asyncio.run(run())

    def test_a_stop_hook_that_fails_does_not_skip_the_others(self) -> None:
        app, stopped = self.app(), []
        app.task(queue=self.queue)(lambda: None)
        app.on_stop(lambda: stopped.append(True))
        app.on_stop(lambda: 1 / 0)
        self.assertRaises(ZeroDivisionError, app.work, drain=True)
        self.assertEqual(stopped, [True])

    def test_no_worker_or_earlier_handle_reaches_the_broker_in_the_test_mode(self) -> None:
        app = self.app(proxy := self.proxy())
        app.task(queue=self.queue)(lambda: None)
        handle = app.job(self.queue, "real")

        async def serve() -> None:
            async with app.running() as worker:
                self.assertTrue(worker.healthy)

        with capture(app), self.assertLogs("queen_broker", "WARNING") as logs:
            self.assertRaisesRegex(QueenError, "test mode", handle.cancel)
            app.work(drain=True)
            asyncio.run(serve())
        self.assertIn("takes no jobs", logs.output[0])
        self.assertEqual(proxy.paths, [])
