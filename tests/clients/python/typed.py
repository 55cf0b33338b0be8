"""Only mypy reads this file. It also fails if a line that ignores an error has none."""
from queen_broker import App, Receipt


def double(n: int) -> int:
    return 2 * n


class OwnApp(App):
    pass


def check_types() -> tuple[list[App], OwnApp, list[int], list[Receipt]]:
    plain, tracking = App(), App(track=True, task_defaults={"timeout": None})
    App(task_defaults={"attempts": 3})  # type: ignore[call-overload]
    plain.task(double).enqueue(1).result()  # type: ignore[attr-defined]
    tracking.task(double).enqueue(1).result().upper()  # type: ignore[attr-defined]
    results = [tracking.task(double).enqueue(1).result(),
               tracking.task(at_most_once=True)(double).enqueue(1).result("5s"),
               plain.task(track=True)(double).enqueue(1).result()]
    receipts = [plain.task(double).enqueue(1), tracking.task(track=False)(double).enqueue(1)]
    return [plain, tracking], OwnApp(), results, receipts
