"""What the Python recipes of the manual take for granted. PROVIDER is the port of provider.py."""
import json
import os
from contextlib import closing, suppress  # noqa: F401
from http.client import HTTPConnection
from types import SimpleNamespace

import aiohttp

from queen_broker import (  # noqa: F401
    App, FailedJob, PermanentError, StepOverrunError, StepTimeoutError, current_job,
)

PORT = int(os.environ["PROVIDER"])
app = App()


class CardDeclined(PermanentError):
    pass


def check(answer: str) -> None:
    if answer != "ok":
        raise {"declined": CardDeclined, "broken": PermanentError}.get(answer, OSError)(answer)


def request(action: str, *arguments: str) -> None:
    with closing(HTTPConnection("127.0.0.1", PORT)) as connection:
        connection.request("POST", f"/{action}", json.dumps(arguments))
        check(connection.getresponse().read().decode())


def charge_card(customer: str, key: str) -> None:
    request("charge", customer, "card", key)


def charge_wallet(customer: str, key: str) -> None:
    request("charge", customer, "wallet", key)


async def charge_card_async(customer: str, key: str) -> None:
    url = f"http://127.0.0.1:{PORT}/charge"
    async with aiohttp.request("POST", url, json=[customer, "card", key]) as response:
        check(await response.text())


def ship(item: str, address: str, key: str) -> None:
    if not address:
        raise PermanentError("the address is missing")


payments = SimpleNamespace(create=charge_card, undo=lambda key: request("undo", key))
reservations = shipments = SimpleNamespace(create=lambda *_: None, undo=lambda _: None)
