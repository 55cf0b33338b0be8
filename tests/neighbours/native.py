"""A broker with shortcuts for the native API, its database and queenctl."""
import base64
import hmac
import json
import os
import subprocess
import uuid
from urllib.parse import urlencode

import openapi
import support

SECRET = "0123456789abcdef0123456789abcdef"


def bearer(**claims):
    """The header of a token that is signed with SECRET. Empty claims are left out."""
    def encode(data):
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    text = ".".join(encode(json.dumps({name: value for name, value in part.items() if value}).encode())
                    for part in ({"alg": "HS256"}, claims))
    return {"Authorization": f"Bearer {text}.{encode(hmac.digest(SECRET.encode(), text.encode(), 'sha256'))}"}


class Broker(support.Broker):
    def ctl(self, *arguments, **environment):
        return subprocess.run([os.environ["QUEENCTL"], *arguments], capture_output=True, text=True, check=False,
                              env={**os.environ, "QUEEN_URL": self.url, **environment})

    def http(self, method, target, body=None, headers=None):
        """Also checks the response against openapi.json."""
        status, text = super().http(method, target, body, headers)
        openapi.check(method, target, status, text)
        return status, text

    def call(self, method, path, body=None, headers=None):
        """Returns the status and the parsed body."""
        status, text = self.http(method, "/api/v1" + path, body and json.dumps(body), headers)
        return status, json.loads(text or "{}")

    def queue(self, **options):
        name = uuid.uuid4().hex
        self.native("POST", "/configure", {"queue": name, "options": options})
        return name

    def push(self, queue, count=1, **fields):
        return self.native("POST", "/push", {"items": [{"queue": queue, "payload": 1, **fields}] * count})

    def pop(self, queue, **query):
        return self.native("GET", f"/pop/queue/{queue}?" + urlencode(query)).get("messages", [])

    def take(self, queue, **query):
        [message] = self.pop(queue, **{"wait": "true", "batch": 1, **query})
        return message

    def ack(self, message, status="completed", **fields):
        names = ("transactionId", "partitionId", "leaseId", "consumerGroup")
        return self.native("POST", "/ack", {**{name: message[name] for name in names}, "status": status, **fields})

    def pending(self, queue):
        return self.native("GET", f"/resources/queues/{queue}/depth")["pending"]

    def log(self):
        return (self.folder / "log").read_text()
