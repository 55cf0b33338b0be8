"""The proxy examples and PostgreSQL servers, on the loopback interface.

Every process stops with the test that started it.
"""
import http.client
import os
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from support.aws import sqs_client
from support.broker import reserve_port
from support.waiting import eventually

ROOT = Path(__file__).resolve().parents[2]


def replaced(file, replacements):
    """Returns the text of a file. Each string to replace must occur in it."""
    text = file.read_text()
    for old, new in replacements.items():
        assert old in text, f"{file} does not contain {old}"
        text = text.replace(old, new)
    return text


def example(name, replacements):
    return replaced(ROOT / "packaging/proxy" / name, replacements)


def scratch(test: unittest.TestCase):
    folder = tempfile.TemporaryDirectory(prefix="queen-packaging-")
    test.addCleanup(folder.cleanup)
    return Path(folder.name)


class Postgres:
    """A server with an empty database, which belongs to an ordinary role."""

    def __init__(self, test):
        self.folder = scratch(test)
        self.account = {}
        if os.geteuid() == 0:
            self.account = {"user": "postgres", "group": "postgres", "extra_groups": []}
            subprocess.run(["chown", "postgres", self.folder], check=True)
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"),
                            key=lambda path: int(path.parts[-3])).parent
        self.url = f"host={self.folder} dbname=queen user=broker"
        subprocess.run(
            [self.programs / "initdb", "-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8",
             "--locale=C", "--no-sync"],
            cwd=self.folder, stdout=subprocess.DEVNULL, check=True, **self.account)
        self.start()
        test.addCleanup(self.crash)
        self.query("CREATE ROLE broker LOGIN", "postgres")
        self.query("CREATE DATABASE queen OWNER broker", "postgres")

    def start(self):
        log = self.folder / "log"
        with log.open("w") as output:
            self.process = subprocess.Popen(
                [self.programs / "postgres", "-D", "data", "-k", self.folder, "-h", "", "-F",
                 "-c", "wal_level=logical"],
                cwd=self.folder, stdout=output, stderr=output, **self.account)

        def ready():
            assert self.process.poll() is None, log.read_text()
            return "ready to accept connections" in log.read_text()

        eventually(ready)

    def crash(self):
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait()

    def query(self, sql, database="queen"):
        """Returns the lines of the result."""
        return subprocess.check_output(
            [self.programs / "psql", "-XAtq", "-h", self.folder, "-U", "postgres", "-d", database,
             "-c", sql], text=True).splitlines()


class Proxy:
    """HAProxy or nginx. Write the files that the configuration needs to `folder`, then start it."""

    def __init__(self, test):
        self.test = test
        self.folder = scratch(test)
        self.configuration = self.folder / "proxy.conf"
        self.port = test.enterContext(reserve_port()).getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"

    def start_haproxy(self, name, replacements):
        if os.geteuid() != 0:  # only root can change its user
            replacements = {**replacements, "    user haproxy\n    group haproxy\n": ""}
        self._start(["/usr/sbin/haproxy", "-W", "-db", "-f"],
                    example(name, {**replacements, "127.0.0.1:8080": self.address}))

    def start_nginx(self, replacements):
        paths = "".join(f"{kind}_temp_path temp;\n"
                        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        server = example("nginx.conf", {**replacements, "127.0.0.1:8080": self.address})
        self._start(["/usr/sbin/nginx", "-e", "stderr", "-p", self.folder, "-c"],
                    "daemon off; master_process off; pid pid; events {}\n"
                    f"http {{ access_log off;\n{paths}{server}}}\n")

    def _start(self, command, configuration):
        self.configuration.write_text(configuration)
        with (self.folder / "log").open("w") as output:
            self.process = subprocess.Popen(
                [*command, self.configuration], stdout=output, stderr=output)
        self.test.addCleanup(self.process.wait)
        self.test.addCleanup(self.process.terminate)

        def listening():
            assert self.process.poll() is None, self.log()
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0

        eventually(listening)

    def log(self):
        return (self.folder / "log").read_text()

    def reload(self, replacements=None):
        """Does what `systemctl reload haproxy` does, and waits until the old worker has ended."""
        self.configuration.write_text(replaced(self.configuration, replacements or {}))
        eventually(lambda: self.log().count("Loading success") > self.log().count("Former worker"))
        before = self.log().count("Former worker")
        self.process.send_signal(signal.SIGUSR2)
        eventually(lambda: self.log().count("Former worker") > before)

    def connect(self):
        connection = http.client.HTTPConnection(self.address, timeout=90)
        self.test.addCleanup(connection.close)
        return connection

    def sqs(self, key, secret, host=None, scheme="http", **options):
        """An SQS client. It connects to the proxy's loopback address, whatever `host` it sends."""
        client = sqs_client(f"{scheme}://{self.address}", key, secret, **options)
        if host:
            client.meta.events.register(
                "before-sign.sqs", lambda request, **_: request.headers.add_header("Host", host))
        return client
