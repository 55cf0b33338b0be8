"""Real brokers. They share one embedded database, and are stopped by process id."""
import atexit
import functools
import http.client
import json
import os
import re
import socket
import subprocess
import tempfile
import time
import traceback
from pathlib import Path
from urllib.parse import quote

RUN = Path(__file__).parent.parent / "run"
DATA_FOLDER = Path(__file__).parents[2] / "support/data-folder"
TIMEOUT = float(os.environ.get("QUEEN_CLIENTS_TIMEOUT", 90))  # seconds, for anything to happen
# Without it, a broker learns late of the messages that another one has stored.
MESH = "extra_plugins: [{name: mesh, path: meshpg.so}]\n"
KEY = f"encryption: {{key: '{'ab' * 32}'}}\n"


def eventually(probe):
    """Repeats `probe` until it returns something. The deadline can only fail a test."""
    deadline = time.monotonic() + TIMEOUT
    while not (result := probe()):
        if time.monotonic() > deadline:
            caller = traceback.extract_stack(limit=2)[0]
            raise AssertionError(f"the condition never held: {caller.line}")
        time.sleep(0.03)
    return result


def reserve_port():
    """Returns a socket whose port rejects connections, unless a broker is started on it."""
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return reservation


@functools.cache
def shared_broker():
    broker = Broker(KEY)
    atexit.register(broker.close)
    return broker


class Broker:
    """A queend with an embedded database, or with that of `beside`."""

    def __init__(self, config="", beside=None):
        self._folder = tempfile.TemporaryDirectory(prefix="queen-clients-")
        self.folder = Path(self._folder.name)
        self.folder.chmod(0o755)  # the database of root's broker runs as another user
        self.database = {"host": f"{self.folder}/data/run", "dbname": "queen", "user": "queen"}
        if beside:
            self.database = beside.database
            config += f'\ndatabase: {{url: "{self.conninfo}"}}'
        else:
            subprocess.run([DATA_FOLDER, self.folder / "data"], check=True)
        (self.folder / "queen.yaml").write_text(MESH + config)
        self._reservation = reserve_port()
        self.port = self._reservation.getsockname()[1]
        self.start()

    @property
    def conninfo(self):
        return " ".join(f"{key}={value}" for key, value in self.database.items())

    def start(self):
        log = self.folder / "log"
        with log.open("w") as output:
            self.process = subprocess.Popen(
                [os.environ["QUEEND"], "--config", self.folder / "queen.yaml",
                 "--data", self.folder / "data", "--port", str(self.port)],
                stdout=output, stderr=output)

        def ready():
            assert self.process.poll() is None, log.read_text()
            return re.search(r"ready on (https?://127\.0\.0\.1:\d+)\s", log.read_text())

        self.url = eventually(ready)[1]

    def kill(self):
        self.process.kill()
        self.process.wait()

    def close(self):
        self.process.terminate()
        self.process.wait()
        self._reservation.close()
        self._folder.cleanup()

    def ignored_fields(self):
        """The broker's warnings about parts of requests that it does not know."""
        return re.findall(r'warning="unknown .*', (self.folder / "log").read_text())

    def call(self, path, body=None, headers=None, method=None):
        """Sends a POST with a JSON value or bytes, or else a GET, unless `method` is given."""
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body)
        connection = http.client.HTTPConnection("127.0.0.1", self.port)
        try:
            connection.request(method or ("POST" if body else "GET"), "/api/v1/" + path, body,
                               headers or {})
            response = connection.getresponse()
            text = response.read()
        finally:
            connection.close()
        assert response.status < 300, text
        return json.loads(text or "{}")

    def sql(self, statement: str) -> None:
        subprocess.run(["psql", "-qX", self.conninfo, "-c", statement], check=True)

    def time_out(self, queue: str, job_id: str, steps: str) -> None:
        """Makes a job's waits that match the SQL condition `steps` due now.

        It locks the job as the broker does, or the two could deadlock.
        """
        self.sql(f"""do $$ declare j queen.jobs; begin
            j := (select (queen._lock_jobs(q, array['{job_id}']))[1]
                  from queen.queues q where q.name = '{queue}');
            update queen.job_steps set deadline = now() where run_id = j.run_id and {steps};
            update queen.log_timers set deliver_at = now()
            where queue = '{queue}' and job_id = '{job_id}';
        end $$""")

    def configure(self, queue, **options):
        self.call("configure", {"queue": queue, "options": options})

    def push(self, queue, payloads, partition=None):
        items = [{"queue": queue, "payload": each, "partition": partition} for each in payloads]
        self.call("push", {"items": items})

    def enqueue(self, queue, steps, partition=None):
        self.push(queue, [{"task": "step", "args": step} for step in steps], partition)

    def take(self, queue, headers=None):
        """Waits for messages, and removes all that are visible."""
        query = "autoAck=true&batch=10000&partitions=100&wait=true"
        return self.call(f"pop/queue/{quote(queue, safe='')}?{query}", None, headers)["messages"]

    def options(self, queue):
        return self.call(f"resources/queues/{quote(queue, safe='')}")["options"]

    def depth(self, queue):
        """The numbers of unfinished messages that are not leased, and that are."""
        depth = self.call(f"resources/queues/{quote(queue, safe='')}/depth")
        return depth["pending"], depth["processing"]

    def dead_letters(self, queue):
        return self.call(f"dlq?queue={quote(queue, safe='')}")["messages"]

    def job(self, queue, job_id):
        return self.call(f"jobs/{quote(queue, safe='')}/{quote(job_id, safe='')}")

    def steps(self, queue, job_id):
        return self.call(f"jobs/{quote(queue, safe='')}/{quote(job_id, safe='')}/steps?version=2")

    def timers(self, queue):
        return self.call(f"timers/{quote(queue, safe='')}")["rows"]
