"""A payment provider on loopback, for the recipes of the manual."""
import json
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Provider(ThreadingHTTPServer):
    """It applies each key once, when it answers. An undo makes later requests with its key fail.

    A fault belongs to a customer's `card` or `wallet`: `declined`, `broken` (a permanent error),
    `offline` (an error that is retried), or `late` (no answer until it is mended).
    """

    request_queue_size = 1000

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.requests = Counter()
        """By customer and means."""
        self.unanswered = 0
        self._faults = {}
        self._charges = {}
        self._undone = set()
        self._changed = threading.Condition()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.mend()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_: object) -> None:
        """A worker may hang up on a late answer."""

    def break_(self, customer: str, means: str, fault: str) -> None:
        self._faults[customer, means] = fault

    def mend(self, *faults: str) -> None:
        """Ends these faults, or all."""
        with self._changed:
            self._faults = {key: fault for key, fault in self._faults.items()
                            if faults and fault not in faults}
            self._changed.notify_all()

    def forget_undone_keys(self) -> None:
        """A real provider does that after some time."""
        with self._changed:
            self._undone.clear()

    def balance(self, customer: str) -> int:
        with self._changed:
            return list(self._charges.values()).count(customer)

    def charge(self, customer: str, means: str, key: str) -> str:
        with self._changed:
            self.requests[customer, means] += 1
            self.unanswered += 1
            self._changed.wait_for(lambda: self._faults.get((customer, means)) != "late")
            self.unanswered -= 1
            if fault := "broken" if key in self._undone else self._faults.get((customer, means)):
                return fault
            self._charges[key] = customer
            return "ok"

    def undo(self, key: str) -> str:
        with self._changed:
            self._charges.pop(key, None)
            self._undone.add(key)
            return "ok"


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        arguments = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        answer = getattr(self.server, self.path[1:])(*arguments).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_: object) -> None:
        pass
