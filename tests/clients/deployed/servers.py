"""The README's task is enqueued under gunicorn, through a host name."""
import http.client
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from support.runner import slow
from support.waiting import TIMEOUT

from .case import Deployment


class Gunicorn(Deployment):
    def serve(self, *options: str) -> None:
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server = self.start(sys.executable, "-m", "gunicorn", "--bind", f"fd://{listener.fileno()}",
                            "--workers", "2", *options, "web", pass_fds=[listener.fileno()])

        def get(path: str) -> bytes:
            with closing(http.client.HTTPConnection(*listener.getsockname(), TIMEOUT)) as client:
                client.request("GET", path)
                return client.getresponse().read()

        paths = [f"/{n}" for n in range(20)]
        with ThreadPoolExecutor(len(paths)) as clients:
            self.assertEqual(set(clients.map(get, paths)), {b"ok"}, self.output)
        self.wait_for("worker is ready", 2)  # gunicorn loses a signal while a worker boots
        server.terminate()
        self.assert_exits(server)
        self.assertNotRegex(self.output, "Traceback|failed|Unclosed|TIMEOUT")
        stored = [each["data"]["args"]["to"] for each in self.broker.take(self.queue)]
        self.assertCountEqual([to for to in stored if to != "admin"], paths)

    def test_sync(self) -> None:
        self.serve("-k", "sync")

    def test_sync_with_preload(self) -> None:
        self.serve("-k", "sync", "--preload")

    def test_gthread(self) -> None:
        self.serve("-k", "gthread", "--threads", "4")

    def test_gthread_with_preload(self) -> None:
        self.serve("-k", "gthread", "--threads", "4", "--preload")

    def test_gevent(self) -> None:
        self.serve("-k", "gevent")

    def test_gevent_with_preload(self) -> None:
        self.serve("-k", "gevent", "--preload")

    @slow
    def test_gevent_after_the_master_has_enqueued(self) -> None:
        self.environment.update(ENQUEUE_ON_IMPORT="1")
        self.serve("-k", "gevent", "--preload")

    @slow
    def test_gevent_after_the_master_has_patched_and_enqueued(self) -> None:
        self.environment.update(ENQUEUE_ON_IMPORT="1", PATCH_IN_MASTER="1")
        self.serve("-k", "gevent", "--preload")
