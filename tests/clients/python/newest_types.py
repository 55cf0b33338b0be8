"""The types and the threads of the newest Pythons, and the fields of Pydantic 2."""
import builtins
import math
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from datetime import date, datetime
from decimal import Decimal
from typing import TYPE_CHECKING, Any, NamedTuple, TypedDict
from unittest import TestCase, skipUnless
from zoneinfo import ZoneInfo

from pydantic import BaseModel, ConfigDict, Field

from queen_broker import App, ValidationError, current_job
from queen_broker.testing import capture

if TYPE_CHECKING:
    from fractions import Fraction


class Address(BaseModel):
    city: str = "Rome"


class FullAddress(Address):
    street: str = "Via Appia"


class Order(BaseModel):
    model_config = ConfigDict(validate_by_alias=False, validate_by_name=True)
    dry_run: bool = Field(False, alias="dryRun")
    secret: str | None = Field(None, exclude=True)
    limit: float = 0
    due: datetime | None = None
    addresses: list[Address] = []
    extra: Any = None


class Line(TypedDict):
    share: Fraction
    day: date


class Pair(NamedTuple):
    share: Fraction
    day: date


class NewestTypes(TestCase):
    def setUp(self):
        self.app = App("http://127.0.0.1:1")
        self.jobs = self.enterContext(capture(self.app, eager=True))

    def received(self, annotation, value):
        seen = []

        def receive(value):
            seen.append(value)

        receive.__annotations__ = {"value": annotation}
        self.app.task(name=f"t{len(self.jobs.enqueued)}{id(value)}")(receive).enqueue(value)
        return seen[0]

    def test_a_model_arrives_whole(self):
        sent = Order(dry_run=True, secret=None, addresses=[Address()], extra={"a": [1]})
        self.assertEqual(self.received(Order, sent), sent)

    def test_a_field_that_would_change_is_rejected(self):
        orders = [Order(secret="s"), Order(limit=math.inf), Order(addresses=[FullAddress()]),
                  Order(due=datetime(2030, 1, 1, tzinfo=ZoneInfo("Europe/Rome"))),
                  Order(extra=[Decimal("9.90")])]
        for order in orders:
            with self.subTest(order):
                self.assertRaises(ValidationError, self.received, Order, order)

    def test_a_field_may_have_a_type_that_is_imported_only_for_type_checking(self):
        for kind in Line, Pair:
            sent = kind(share=1, day=date.today())
            self.assertEqual(self.received(kind, sent), sent)

    @skipUnless(hasattr(builtins, "frozendict"), "it is new in Python 3.15")
    def test_a_frozendict_is_checked_as_a_dict(self):
        sent = builtins.frozendict({1: Decimal("9.90")})
        self.assertEqual(self.received(dict[int, Decimal], sent), dict(sent))
        self.assertRaises(ValidationError, self.received, Any, sent)

    def test_the_thread_of_a_pool_does_not_keep_the_job_that_has_started_it(self):
        pool = self.enterContext(ThreadPoolExecutor(1))

        @self.app.task(track=True)
        def share() -> list[bool]:
            inherited = pool.submit(current_job)
            copied = pool.submit(copy_context().run, current_job)
            return [isinstance(inherited.exception(), LookupError),
                    copied.result() is current_job()]

        self.assertEqual([share.enqueue().result() for _ in range(2)], [[True, True]] * 2)
