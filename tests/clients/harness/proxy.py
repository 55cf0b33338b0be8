"""An HTTP proxy in front of a broker, which records requests and injects failures."""
import http.client
import json
import re
import select
import socket
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

LOSE = "lose"
TRICKLE = "trickle"


class Proxy(ThreadingHTTPServer):
    """`inject` adds faults. A fault is LOSE or a response: (status, headers, JSON value)."""

    def __init__(self, broker):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.broker = broker
        self.requests = []
        self.paths = []
        self.headers = []
        self.faults = {}
        self.is_down = False
        """Whether requests fail without reaching the broker, and waiting pops end."""
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def inject(self, route, faults):
        """Applies `faults` to the next requests whose path starts with /api/v1/`route`.

        None forwards a request. LOSE forwards it, and closes the connection instead of responding.
        TRICKLE sends the response in pieces over 3 s.
        A function receives the request's body, and returns a fault.
        """
        self.faults[route] = iter(faults)

    def bodies(self, route):
        return [body for name, body in self.requests if name == route]

    def close(self):
        self.shutdown()
        self.server_close()

    def handle_error(self, request, client_address):
        """A worker that stops closes its connections, which is not an error."""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        self.path = re.sub("^http://[^/]*", "", self.path)  # as a forward proxy receives it
        route = self.path.partition("?")[0].removeprefix("/api/v1").split("/")[1]
        body = self.rfile.read(length := int(self.headers.get("Content-Length", 0)))
        # A worker may crash between the headers and the body. The broker would drop that request.
        if self.server.is_down or len(body) < length:
            self.close_connection = True
            return
        fault = next(self.server.faults.get(route, iter(())), None)
        self.server.requests.append((route, json.loads(body or "null")))
        self.server.paths.append(self.path)
        self.server.headers.append(self.headers)
        fault = fault(body) if callable(fault) else fault
        if isinstance(fault, tuple):
            self._respond(fault[0], fault[1], json.dumps(fault[2]).encode())
            return
        upstream = http.client.HTTPConnection("127.0.0.1", self.server.broker.port)
        try:
            upstream.request(self.command, self.path, body or None)
            if route == "pop":
                self._await_pop(upstream.sock)
            response = upstream.getresponse()
            content = response.read()
        finally:
            upstream.close()
        if fault == LOSE:
            self.close_connection = True
        else:
            self._respond(response.status, {}, content, pieces=15 if fault == TRICKLE else 1)

    do_POST = do_DELETE = do_GET

    def _await_pop(self, upstream: socket.socket) -> None:
        """A pop that outlived its worker's connection would lease jobs to nobody."""
        while upstream not in (ready := select.select([upstream, self.connection], [], [], 0.1)[0]):
            if ready or self.server.is_down:
                raise ConnectionAbortedError

    def _respond(self, status, headers, content, pieces=1):
        self.send_response_only(status)
        for name, value in {**headers, "Content-Length": len(content)}.items():
            self.send_header(name, value)
        self.end_headers()
        size = len(content) // pieces + 1
        for start in range(0, len(content), size):
            if start:
                time.sleep(0.2)  # the speed of the simulated link
            self.wfile.write(content[start:start + size])
