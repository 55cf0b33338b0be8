"""Starts real brokers on the loopback interface. QUEEND and QUEENCTL name the programs."""
import atexit
import json
import os
import re
import socket
import subprocess
import tempfile
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from .psql import Pool, psql_command
from .waiting import eventually

# Without it, a broker learns late of the messages that another one has stored.
MESH = "extra_plugins: [{name: mesh, path: meshpg.so}]"

_DATA_FOLDER = Path(__file__).with_name("data-folder")

Headers = dict[str, str]


def reserve_port() -> socket.socket:
    """Returns a socket whose port rejects connections, unless a server is started on it."""
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return reservation


class Broker:
    """A queend with the YAML `config`. It runs until it is stopped, or until the tests exit.

    Its database is an embedded one, which uses fsync only if it is `durable`. The alternatives are
    the database `dbname` on the embedded server of `beside`, and an `external` connection string.
    An embedded server has connections for two brokers, so a test must stop its second one.
    """

    def __init__(self, config: str = "", *, durable: bool = False, beside: "Broker | None" = None,
                 dbname: str = "queen", external: str | None = None) -> None:
        self._folder = tempfile.TemporaryDirectory(prefix="queen-test-")
        self.folder = Path(self._folder.name)
        self.folder.chmod(0o755)  # the database of root's broker runs as another user
        host: str = beside.database["host"] if beside else f"{self.folder}/data/run"
        self.database: dict[str, str] = {"host": host, "dbname": dbname, "user": "queen"}
        """The connection parameters of an embedded database."""
        self.conninfo = external or " ".join(map("=".join, self.database.items()))
        self.psql = psql_command(self.conninfo)
        self._pool = Pool(self.conninfo)
        self._guest: Broker | None = None
        if beside:
            beside._admit(self)
        if beside or external:
            config += f'\ndatabase: {{url: "{self.conninfo}"}}'
        else:
            options = ["--durable"] if durable else []
            subprocess.run([_DATA_FOLDER, *options, self.folder / "data"], check=True)
        (self.folder / "queen.yaml").write_text(config)
        self._reservation = reserve_port()
        self.port: int = self._reservation.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"
        atexit.register(self.close)
        self.start()

    def start(self) -> None:
        """Also starts a stopped broker again, with the same port and data and a new log."""
        self._pool.disconnect()
        with (self.folder / "log").open("w") as output:
            self.process = subprocess.Popen(
                [os.environ["QUEEND"], "--config", self.folder / "queen.yaml",
                 "--data", self.folder / "data", "--port", str(self.port)],
                stdout=output, stderr=output)

        def ready() -> re.Match[str] | None:
            assert self.process.poll() is None, self.log()
            return re.search(r"ready on (https?://127\.0\.0\.1:\d+)\s", self.log())

        self.url = eventually(ready)[1]

    def stop(self) -> None:
        self._pool.disconnect()
        self.process.terminate()
        self.process.wait()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def close(self) -> None:
        """Stops the broker, and removes its folder."""
        atexit.unregister(self.close)
        self.stop()
        self._reservation.close()
        self._folder.cleanup()

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def sql(self, statements: str) -> str:
        """Runs the statements as one transaction, and returns their rows as psql prints them."""
        return self._pool.run(statements)

    def ctl(self, *arguments: str | Path, **environment: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([os.environ["QUEENCTL"], *arguments], capture_output=True, text=True,
                              env={**os.environ, "QUEEN_URL": self.url, **environment})

    def http(self, method: str, target: str, body: str | bytes | None = None,
             headers: Headers | None = None) -> tuple[int, str]:
        """Returns the status and the text of the response."""
        connection = HTTPConnection(self.address)
        try:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def native(self, method: str, path: str, body: Any = None) -> Any:
        """Calls a route below /api/v1, which must succeed."""
        status, text = self.http(method, "/api/v1" + path, body and json.dumps(body))
        assert status < 300, text
        return json.loads(text or "{}")

    def act(self, action: str, **members: object) -> Any:
        """Calls an SQS action in the JSON protocol, which is much cheaper than boto3."""
        status, text = self.http("POST", "/", json.dumps(members), {
            "X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"})
        assert status == 200, text
        return json.loads(text)

    def _admit(self, guest: "Broker") -> None:
        has_room = not self._guest or self._guest.process.poll() is not None
        assert has_room, "a third broker on one database"
        self._guest = guest
