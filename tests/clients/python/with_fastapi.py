"""A worker inside FastAPI. Debian 12's version has no `lifespan`."""
import socket
import urllib.request

from .case import WorkerCase


class Lifespan(WorkerCase):
    def test_a_worker_runs_in_the_lifespan_of_fastapi_and_stops_with_uvicorn(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.descriptors = [listener.fileno()]
        server = self.run_program("-m", "uvicorn", "with_fastapi:api", "--no-access-log",
                                  "--fd", listener.fileno())
        urllib.request.urlopen(f"http://127.0.0.1:{listener.getsockname()[1]}/", timeout=60).close()
        self.events.wait("end", 2)
        server.terminate()
        server.wait(60)
        self.events.wait("closed")
