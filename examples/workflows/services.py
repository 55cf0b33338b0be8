"""The App, and stand-ins for other services. They print their effects."""
import asyncio
from contextlib import suppress

from queen_broker import App, PermanentError

app = App(name="workflows")


class Ledger:
    """Applies each idempotency key once, as a payment provider does."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._entries: dict[str, str | None] = {}

    def create(self, entry: str, key: str) -> None:
        if self._entries.get(key, entry) is None:
            raise PermanentError(f"the {self._name} has been undone")
        if key not in self._entries:
            self._entries[key] = entry
            print(f"{self._name}: {entry}", flush=True)

    def undo(self, key: str) -> None:
        """Also blocks the key, because its request may still be on its way."""
        if entry := self._entries.get(key):
            print(f"{self._name} undone: {entry}", flush=True)
        self._entries[key] = None


payments, reservations, shipments = Ledger("payment"), Ledger("reservation"), Ledger("shipment")


class CardDeclined(Exception):
    pass


def charge_card(customer: str, key: str) -> None:
    """The card of the customer "expired" is declined, and the bank of "offline" does not answer."""
    if customer == "expired":
        raise CardDeclined
    if customer == "offline":
        raise ConnectionError("the bank does not answer")
    payments.create("card", key)


async def charge_card_async(customer: str, key: str) -> None:
    """The customer "slow" is charged late, even if the caller has given up."""
    async def provider() -> None:
        await asyncio.sleep(2)
        with suppress(PermanentError):
            charge_card(customer, key)
        print("the provider has answered", flush=True)

    if customer == "slow":
        await asyncio.shield(provider())
    else:
        charge_card(customer, key)


def charge_wallet(customer: str, key: str) -> None:
    payments.create("wallet", key)


def ship(item: str, address: str, key: str) -> None:
    if not address:
        raise PermanentError("the address is missing")
    shipments.create(item, key)


def mail(to: str, text: str) -> None:
    print(f"mail to {to}: {text}", flush=True)


def ask_model(history: list[str]) -> tuple[str, str]:
    """Returns the next action and its text."""
    actions = [("ask", "Which city?"), ("search", " ".join(history)), ("answer", history[-1])]
    return actions[len(history) - 1]
