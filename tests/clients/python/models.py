"""The fields of a model of Pydantic 2 get the check of any other argument."""
import math
from datetime import datetime
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

from pydantic import BaseModel, ConfigDict, Field

from .newest_types import ArgumentCase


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


class Models(ArgumentCase):
    def test_a_model_arrives_whole(self):
        sent = Order(dry_run=True, secret=None, addresses=[Address()], extra={"a": [1]})
        self.assertEqual(self.received(Order, sent), sent)

    def test_a_field_that_would_change_is_rejected(self):
        orders = [Order(secret="s"), Order(limit=math.inf), Order(addresses=[FullAddress()]),
                  Order(due=datetime(2030, 1, 1, tzinfo=ZoneInfo("Europe/Rome"))),
                  Order(extra=[Decimal("9.90")])]
        for order in orders:
            with self.subTest(order):
                self.assertRaises(TypeError, self.received, Order, order)
