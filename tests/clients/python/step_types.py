"""A handler gets the types that its step has returned, in the first attempt and in a replay."""
import unittest
from collections import Counter, OrderedDict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, IntEnum
from pathlib import Path
from random import Random
from typing import Any
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

from queen_broker import App, CodeError, JobFailedError, current_job
from queen_broker.testing import capture


class Colour(Enum):
    RED = "red"


class Level(IntEnum):
    HIGH = 3


@dataclass
class Price:
    amount: Decimal


KEYS = [7, 1.5, None, "7.", Colour.RED, Level.HIGH, Decimal("1.10"), UUID(int=1), b"\xff",
        date(2030, 1, 31), time(9, 30), timedelta(hours=-1), datetime(2030, 1, 2, 3), Path("a/b"),
        datetime(2030, 1, 2, tzinfo=timezone.utc),
        datetime(2030, 7, 2, tzinfo=ZoneInfo("Europe/Rome"))]


def random_value(random: Random, depth: int = 0) -> object:
    if depth > 2 or random.random() < 0.3:
        return random.choice(KEYS)
    keys = random.sample(KEYS, random.randrange(4))
    kind = random.choice([list, tuple, dict, OrderedDict])
    values = [random_value(random, depth + 1) for _ in keys]
    return kind(zip(keys, values) if issubclass(kind, dict) else values)


class StepTypes(unittest.TestCase):
    def setUp(self) -> None:
        self.app = App()
        self.jobs = self.enterContext(capture(self.app))

    def seen(self, function: Callable[[], object], **options: Any) -> Any:
        """Returns what the handler gets, and checks that a replay gets the same."""
        values = []

        def flow() -> None:
            values.append(current_job().step("step", function, **options))
            current_job().sleep("pause", 1)

        handle = self.app.workflow(name=str(uuid4()), retries=0)(flow).enqueue()
        self.jobs.run(raise_errors=False)
        self.jobs.skip(1)
        handle.result()
        self.assertEqual([repr(each) for each in values], [repr(values[0])] * 2)
        return values[0]

    def test_standard_types_stay_as_values_and_as_keys(self) -> None:
        values = [KEYS, dict.fromkeys(KEYS), Counter([7, 7]),
                  *(random_value(Random(seed)) for seed in range(100))]
        self.assertEqual(repr(self.seen(lambda: values)), repr(values))

    def test_a_set_has_the_same_order_in_every_process(self) -> None:
        letters, frozen = self.seen(lambda: [set("queen"), frozenset([(1, 2)])])
        self.assertEqual((letters, list(letters)), (set("queen"), list("enqu")))
        self.assertEqual({frozen}, {frozenset([(1, 2)])})

    def test_an_object_becomes_a_dictionary(self) -> None:
        self.assertEqual(self.seen(lambda: Price(Decimal(2))), {"amount": Decimal(2)})

    def test_an_annotation_decides_the_parts_that_it_names(self) -> None:
        def stock() -> dict[str, Any]:
            return {"7": Decimal(20)}

        self.assertEqual(self.seen(stock), {"7": Decimal(20)})
        self.assertEqual(self.seen(lambda: date(2030, 1, 31), returns=str), "2030-01-31")
        self.assertEqual(self.seen(lambda: {7: 20}, returns=dict[str, int]), {"7": 20})

    def test_a_value_that_was_saved_without_its_types_stays_json(self) -> None:
        def flow() -> str:
            value = current_job().step("step", lambda: {7: Decimal(20)})
            current_job().sleep("pause", 1)
            return repr(value)

        handle = self.app.workflow()(flow).enqueue()
        self.jobs.run()
        del self.jobs.enqueued[0]._steps.entries["step"]["types"]
        self.jobs.skip(1)
        self.assertEqual(handle.result(), "{'7': '20'}")

    def test_keys_that_are_the_same_in_json_are_rejected(self) -> None:
        with self.assertRaisesRegex(JobFailedError, "two keys"):
            self.seen(lambda: {7: "number", "7": "text"})

    def test_a_workflow_cannot_catch_the_misspelt_argument_of_a_child(self) -> None:
        charge = self.app.task(name="charge")(lambda amount: amount)

        @self.app.workflow()
        def flow() -> None:
            with suppress(Exception):
                current_job().invoke("charge", charge.call(amuont=1))

        self.assertRaises(TypeError, charge.call, amuont=1)
        flow.enqueue()
        self.assertRaisesRegex(CodeError, "amount|amuont", self.jobs.run)

    def test_the_hook_of_a_workflow_must_state_whether_it_compensates(self) -> None:
        flow = self.app.workflow(name="flow")(lambda: None)
        self.assertRaisesRegex(TypeError, "needs compensates=True", flow.on_failure, print)
