"""One request to the broker, repeated while the broker is busy or unreachable."""
import json
import os
import time
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

URL = os.environ.get("QUEEN_URL", "http://127.0.0.1:6632")
ATTEMPTS = 5


def call(path: str, body: object = None) -> Any:
    """Sends a POST, or a GET if there is no body. Returns the JSON response, if any."""
    data = None if body is None else json.dumps(body).encode()
    request = Request(f"{URL}/api/v1/{path}", data, {"Content-Type": "application/json"})
    attempt = 1
    while True:
        try:
            with urlopen(request, timeout=60) as response:
                return json.loads(response.read() or "null")
        except OSError as error:
            permanent = isinstance(error, HTTPError) and error.code not in (429, 503)
            if permanent or attempt == ATTEMPTS:
                raise
        time.sleep(attempt)
        attempt += 1
