"""The check of the brokers' version, with threads and forks. version_scenarios.py has the rest."""
import asyncio
import itertools
import os
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from support.waiting import eventually

from queen_broker import BrokerError, QueenError, UnavailableError
from queen_broker.protocol import version_check

from .case import WorkerCase

OLD = (200, {}, {"version": "0.8.0"})
FORKING = """
import os, sys, threading
from queen_broker import App
app, queue = App(), sys.argv[1]
first = threading.Thread(target=app.push, args=[queue, "parent"])
first.start()
if sys.argv[2] == "after":
    first.join()
else:
    while not os.path.exists(sys.argv[2]):
        first.join(0.02)
if not os.fork():
    app.push(queue, "child")
    os._exit(0)
assert os.wait()[1] == 0
"""


class VersionCheck(WorkerCase):
    def setUp(self) -> None:
        super().setUp()
        self.link = self.proxy()
        # This process remembers each URL that has passed, and a later proxy may get the same port.
        self.enterContext(mock.patch.object(version_check, "_passed", set()))
        self.threads = self.enterContext(ThreadPoolExecutor(8))
        self.may_respond = threading.Event()
        self.addCleanup(self.may_respond.set)

    def checks(self) -> int:
        return len(self.link.bodies("capabilities"))

    def held(self, fault: object = None) -> Callable[[bytes], object]:
        def respond(_: bytes) -> object:
            self.may_respond.wait()
            return fault

        return respond

    def test_the_apps_of_many_threads_share_one_request(self) -> None:
        self.link.inject("capabilities", itertools.repeat(self.held()))
        apps = [self.app(self.link) for _ in range(8)]
        pushes = [self.threads.submit(app.push, self.queue, n) for n, app in enumerate(apps)]
        eventually(lambda: self.checks() and all(each.running() for each in pushes))
        self.may_respond.set()
        self.assertEqual(len({each.result().id for each in pushes}), 8)
        self.app(self.link).push(self.queue, 8)
        self.assertEqual(self.checks(), 1)

    def test_a_failed_check_is_repeated_by_the_next_call(self) -> None:
        self.link.inject("capabilities", [OLD])
        app = self.app(self.link)
        with self.assertRaisesRegex(QueenError, "has version 0.8.0; upgrade the brokers first"):
            app.push(self.queue, 1)
        self.assertEqual(self.link.paths, ["/api/v1/capabilities"])
        app.push(self.queue, 2)
        self.assertEqual(self.checks(), 2)

    def test_an_embedded_worker_logs_the_error_before_its_end_raises_it(self) -> None:
        self.link.inject("capabilities", itertools.repeat(OLD))
        app = self.app(self.link)
        app.task(queue=self.queue, name="idle")(lambda: None)

        async def serve() -> None:
            async with app.running() as worker:
                await asyncio.to_thread(eventually, lambda: not worker.healthy)

        with self.assertLogs("queen_broker", "ERROR") as logs:
            self.assertRaisesRegex(QueenError, "upgrade the brokers first", asyncio.run, serve())
        [line] = logs.output
        self.assertIn("upgrade the brokers first", line)

    def test_the_rejected_token_of_one_app_does_not_fail_another(self) -> None:
        self.link.inject("capabilities", [self.held((401, {}, {"error": "no", "code": "token"}))])
        rejected = self.threads.submit(self.app(self.link, token="wrong").push, self.queue, 1)
        eventually(self.checks)
        accepted = self.threads.submit(self.app(self.link).push, self.queue, 2)
        eventually(accepted.running)
        self.may_respond.set()
        self.assertRaises(BrokerError, rejected.result)
        self.assertFalse(accepted.result().duplicate)

    def test_a_call_keeps_its_deadline_while_another_waits_for_the_version(self) -> None:
        self.link.inject("capabilities", itertools.repeat(self.held()))
        patient = self.threads.submit(self.app(self.link).push, self.queue, 1)
        eventually(self.checks)
        hasty = self.app(self.link, push_timeout=0.1)
        with self.assertLogs("queen_broker"):
            self.assertRaises(UnavailableError, hasty.push, self.queue, 2)
        self.may_respond.set()
        self.assertFalse(patient.result().duplicate)

    def test_a_forked_child_inherits_a_passed_check(self) -> None:
        program = self.run_program("-c", FORKING, self.queue, "after", via=self.link)
        self.assertEqual(program.wait(60), 0)
        self.assertEqual((self.checks(), len(self.link.bodies("push"))), (1, 2))

    def test_a_forked_child_does_not_wait_for_the_request_of_its_parent(self) -> None:
        self.link.inject("capabilities", [self.held()])
        gate = os.fspath(self.folder / "asked")
        program = self.run_program("-c", FORKING, self.queue, gate, via=self.link)
        eventually(self.checks)
        self.open("asked")
        [push] = eventually(lambda: self.link.bodies("push"))
        self.assertEqual(push["items"][0]["payload"], "child")
        self.may_respond.set()
        self.assertEqual(program.wait(60), 0)
