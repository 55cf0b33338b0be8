"""The liveness and readiness probes in each state of a worker."""
from itertools import repeat
from urllib.error import HTTPError
from urllib.request import urlopen

from harness.modules import ModuleScenario
from support.broker import reserve_port
from support.runner import slow
from support.waiting import eventually

MODULE = {"python": """
    @app.on_start
    async def start():
        emit("starting")
        block("start")

    @app.task(queue=queue)
    async def blocking():
        emit("running")
        block("finish")

    @app.task(queue=queue)
    async def waiting():
        emit("running")
        await asyncio.to_thread(block, "finish")

    @app.task(queue=queue)
    async def leaving():
        asyncio.get_running_loop().call_later(0.1, block, "finish")
""", "typescript": """
    app.onStart(() => (emit('starting'), block('start')));
    app.task('blocking', { queue }, () => (emit('running'), block('finish')));
    app.task('waiting', { queue }, () => (emit('running'), wait('finish')));
    app.task('leaving', { queue }, () => void setTimeout(block, 100, 'finish'));
"""}
READY, ALIVE, DEAD = (200, 200), (200, 503), (503, 503)


def status(url):
    try:
        with urlopen(url) as response:
            return response.status
    except HTTPError as error:
        with error:
            return error.code


class Probes(ModuleScenario):
    def start(self, *options, via=None):
        """Returns the worker, and a function that returns the statuses of both probes."""
        self.create_queue()
        port = self.enterContext(reserve_port()).getsockname()[1]
        count = len(self.events.find("starting"))
        worker = self.work(
            "--health-port", port, "--health-host", "127.0.0.1", "--ready-path", "/ready",
            "--health-file", "alive", "--grace", 600, *options, via=via, **MODULE)
        self.events.wait("starting", count + 1)
        return worker, lambda: tuple(status(f"http://127.0.0.1:{port}{path}")
                                     for path in ("/any/path", "/ready?full=1"))

    def check_life(self, *options):
        proxy = self.proxy()
        worker, probe = self.start(*options, via=proxy)
        self.assertEqual(probe(), ALIVE)
        eventually((self.folder / "alive").exists)
        self.open("start")
        eventually(lambda: probe() == READY)
        proxy.is_down = True
        eventually(lambda: probe() == ALIVE)
        proxy.is_down = False
        self.enqueue("waiting")
        self.events.wait("running")
        eventually(lambda: probe() == READY)
        worker.terminate()
        eventually(lambda: probe() == ALIVE)
        self.open("finish")
        self.assertEqual(worker.wait(60), 0)
        self.assertFalse((self.folder / "alive").exists())

    def test_a_worker_is_alive_from_its_start_and_ready_while_it_takes_jobs(self):
        self.check_life()

    def test_so_is_a_worker_with_child_processes(self):
        self.check_life("--processes", 1)

    def test_a_worker_whose_pops_are_rejected_is_not_ready(self):
        proxy = self.proxy()
        proxy.inject("pop", repeat((401, {}, {"error": "expired", "code": "unauthorized"})))
        _, probe = self.start(via=proxy)
        self.open("start")
        self.wait_for_log("expired")
        eventually(lambda: probe() == ALIVE)
        proxy.inject("pop", [])
        self.enqueue("waiting")
        eventually(lambda: probe() == READY)

    def test_a_ready_path_needs_a_port(self):
        self.assertNotEqual(self.work("--ready-path", "/ready", **MODULE).wait(60), 0)
        self.assertRegex(self.log(), "needs .*health.port")

    @slow
    def test_a_blocked_event_loop_is_unhealthy_unless_a_job_is_within_its_timeout(self):
        self.open("start")
        _, working = self.start()
        self.enqueue("blocking")
        self.events.wait("running")
        self.assertEqual(working(), READY)
        self.queue += " other"
        _, hung = self.start()
        self.enqueue("leaving")
        eventually(lambda: hung() == DEAD)
        self.assertEqual(working(), READY)
        self.open("finish")
        eventually(lambda: hung() == READY)
