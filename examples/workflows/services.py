"""The App, and stand-ins for other services. They print their effects."""
from queen_broker import App, PermanentError

app = App(name="workflows", strict=True)


class Ledger:
    """Applies each idempotency key once, as a payment provider does."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._entries: dict[str, str] = {}

    def create(self, entry: str, key: str) -> None:
        if key not in self._entries:
            self._entries[key] = entry
            print(f"{self._name}: {entry}", flush=True)

    def undo(self, key: str) -> None:
        """Does nothing if no request had this key, or it has been undone."""
        if entry := self._entries.pop(key, None):
            print(f"{self._name} undone: {entry}", flush=True)


payments, reservations, shipments = Ledger("payment"), Ledger("reservation"), Ledger("shipment")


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
