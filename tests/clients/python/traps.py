"""Programs that look right, and must get a warning or must not suffer from it."""
import asyncio
import socket
from concurrent.futures import ThreadPoolExecutor

from harness.modules import ModuleScenario
from queen_broker import App, __version__
from support.waiting import TIMEOUT, eventually

VERSION = f'HTTP/1.0 200 OK\r\n\r\n{{"version":"{__version__}"}}'.encode()
LOOPS = """
    @app.task(queue=queue, track=True)
    def careless():
        return bool(current_job().interrupted)

    @app.workflow(queue=queue)
    async def careful():
        job = current_job()
        async def inner():
            await asyncio.Event().wait()
        async def outer():
            assert not job.interrupted.is_set() and job.interrupted is job.interrupted
            try:
                await job.step_async("inner", inner, timeout=0.05)
            except Exception:
                pass
        await job.step_async("outer", outer, timeout=600)
        return job.interrupted.is_set()
"""


class Traps(ModuleScenario):
    language = "python"

    def test_interrupted_is_false_until_it_is_set(self):
        self.create_queue()
        self.work(python=LOOPS)
        self.enqueue("careful", "careful")
        self.assertIs(self.finished("careful")["result"], False)
        self.enqueue("careless", "careless")
        self.assertIs(self.finished("careless")["result"], False)

    def test_an_enqueue_does_not_wait_behind_the_polls_for_results(self):
        # The server reports only its version, so the polls keep their permits.
        server = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=1000))
        server.settimeout(TIMEOUT)
        app = App(f"http://127.0.0.1:{server.getsockname()[1]}", push_timeout=0.1)
        self.addCleanup(app.close)
        polls = []

        def accept_until_another_request():
            while len(polls) < 200:
                connection = self.enterContext(server.accept()[0])
                request = connection.recv(1000)
                if request.startswith(b"GET /api/v1/capabilities"):
                    connection.sendall(VERSION)
                    connection.close()
                elif request.startswith(b"GET /api/v1/jobs/"):
                    polls.append(request)
                elif request or len(polls) >= 32:  # a busy client may give up a connection
                    return request

        async def wait_and_push(accepting):
            waits = [asyncio.create_task(app.job("q", str(n)).result_async()) for n in range(5000)]
            await asyncio.to_thread(eventually, lambda: len(polls) >= 32)
            waits.append(asyncio.create_task(app.push_async("q", 1)))
            try:
                return await asyncio.wrap_future(accepting)
            finally:
                for each in waits:
                    each.cancel()
                await asyncio.gather(*waits, return_exceptions=True)

        with ThreadPoolExecutor(1) as pool:
            request = asyncio.run(wait_and_push(pool.submit(accept_until_another_request)))
        self.assertIsNotNone(request)
