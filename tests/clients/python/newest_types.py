"""The types and the threads of the newest Pythons."""
import builtins
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from datetime import date
from decimal import Decimal
from typing import TYPE_CHECKING, Any, NamedTuple, TypedDict
from unittest import TestCase, skipUnless

from queen_broker import App, current_job
from queen_broker.testing import capture

if TYPE_CHECKING:
    from fractions import Fraction


class Line(TypedDict):
    share: Fraction
    day: date


class Pair(NamedTuple):
    share: Fraction
    day: date


class ArgumentCase(TestCase):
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


class NewestTypes(ArgumentCase):
    def test_a_field_may_have_a_type_that_is_imported_only_for_type_checking(self):
        for kind in Line, Pair:
            sent = kind(share=1, day=date.today())
            self.assertEqual(self.received(kind, sent), sent)

    @skipUnless(hasattr(builtins, "frozendict"), "it is new in Python 3.15")
    def test_a_frozendict_is_checked_as_a_dict(self):
        sent = builtins.frozendict({1: Decimal("9.90")})
        self.assertEqual(self.received(dict[int, Decimal], sent), dict(sent))
        self.assertRaises(TypeError, self.received, Any, sent)

    def test_the_thread_of_a_pool_does_not_keep_the_job_that_has_started_it(self):
        pool = self.enterContext(ThreadPoolExecutor(1))

        @self.app.task(track=True)
        def share() -> list[bool]:
            inherited = pool.submit(current_job)
            copied = pool.submit(copy_context().run, current_job)
            return [isinstance(inherited.exception(), LookupError),
                    copied.result() is current_job()]

        self.assertEqual([share.enqueue().result() for _ in range(2)], [[True, True]] * 2)
