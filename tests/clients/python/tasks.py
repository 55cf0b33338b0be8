"""Declaring and calling tasks. These tests use the test mode, and so need no broker."""
import asyncio
import enum
import logging
import pickle
import sys
import traceback
import unittest
from collections.abc import AsyncGenerator, Generator
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import Annotated, NamedTuple, NewType, TypedDict
from unittest import mock
from uuid import UUID, uuid4

import asgiref.sync
import pydantic

from queen_broker import (
    App, ArgumentError, Job, JobFailedError, PermanentError, Postpone, StepError, WaitTimeoutError,
    current_job,
)
from queen_broker.testing import capture

NOWHERE = "http://queen.invalid"
SECRET = "4111-1111"
OrderId = NewType("OrderId", UUID)


class Colour(enum.Enum):
    RED = "red"


class Level(enum.IntEnum):
    HIGH = 2


@dataclass
class Reminder:
    due: "date" = None


@dataclass
class Line:
    price: Decimal
    parts: "list[Line]" = field(default_factory=list)


class Span(NamedTuple):
    first: date
    days: int


class Row(TypedDict):
    at: date


class Customer(pydantic.BaseModel):
    id: UUID
    age: int = 0


@App(NOWHERE).task
def declared(n: int) -> int:
    """Doubles."""
    return 2 * n


class Case(unittest.TestCase):
    def setUp(self):
        self.app = App(NOWHERE)
        self.jobs = self.enterContext(capture(self.app))
        self.enterContext(mock.patch.object(logging, "lastResort", logging.NullHandler()))


class Arguments(Case):
    def arrives(self, annotation, value):
        received = []

        def function(value):
            received.append(value)
            return value

        function.__annotations__ = {"value": annotation, "return": annotation}
        job = self.app.task(name=uuid4().hex, track=True)(function).enqueue(value)
        self.jobs.run()
        self.assertEqual(job.result(), received[0])
        return received[0]

    def receive(self, annotation: object, value: object) -> None:
        """As from a producer with other code, whose call has not checked the value."""
        def function(value: object) -> None: ...

        function.__annotations__ = {"value": annotation}
        task = self.app.task(name=uuid4().hex)(function)
        self.app.push(task.queue, {"task": task.name, "args": {"value": value}})
        self.jobs.run()

    def test_arguments_and_results_arrive_as_annotated(self):
        today, now = date(2030, 1, 31), datetime(2030, 1, 31, 9, tzinfo=timezone.utc)
        for annotation, value in [
            (UUID, uuid4()), (OrderId, uuid4()), ("date", today), (datetime, now), (time, time(9)),
            (timedelta, timedelta(days=1, milliseconds=5)), (Decimal, Decimal("0.10")),
            (Colour, Colour.RED), (Line, Line(Decimal(1), [Line(Decimal(2))])),
            (Span, Span(today, 2)), (Row, {"at": today}), (Customer, Customer(id=uuid4())),
            (list[Customer], [Customer(id=uuid4())]), (set[int], {1}), (UUID | None, None),
            (tuple[date, int], (today, 1)), (tuple[date, ...], (today, today)),
            (dict[UUID, date], {uuid4(): today}), (dict[int, str], {1: "a"}),
            (datetime | date, today), (datetime | date, now), (str | UUID, "text"),
            (Annotated[date, "due"], today), (dict[Level, int], {Level.HIGH: 1}),
            (dict[NewType("Id", int), int], {1: 1}), (Reminder, Reminder()),
            (Path, Path("/a b")), (bytes, b"\xff\0"), (bytes | str, "abcd"), (float | UUID, 1),
        ]:
            with self.subTest(annotation):
                self.assertEqual(repr(self.arrives(annotation, value)), repr(value))

    def test_json_types_and_unknown_annotations_pass_unchanged(self):
        for annotation in (int, list[int], dict[str, int], "Missing", "list[Missing]", object):
            self.assertEqual(self.arrives(annotation, "2030-01-31"), "2030-01-31")

    def test_a_field_may_be_inherited_from_another_module(self) -> None:
        derived = dataclass(type("Derived", (Reminder,), {"__module__": "enum"}))
        self.assertEqual(self.arrives(derived, derived(date.max)).due, date.max)

    def test_a_secret_does_not_arrive_as_asterisks(self) -> None:
        class Login(pydantic.BaseModel):
            note: str = "*" * 10
            password: pydantic.SecretStr | None = None

        self.assertEqual(self.arrives(Login, Login()), Login())
        self.assertRaisesRegex(TypeError, "secret", self.arrives, Login, Login(password=SECRET))

    @unittest.skipUnless(hasattr(pydantic, "AliasPath"), "this needs Pydantic 2")
    def test_a_field_whose_alias_has_a_list_index_travels_under_another_name(self) -> None:
        first = pydantic.AliasPath("names", 0)

        class ByName(pydantic.BaseModel, populate_by_name=True):
            name: str = pydantic.Field(validation_alias=first)

        class ByChoice(pydantic.BaseModel):
            name: str = pydantic.Field(validation_alias=pydantic.AliasChoices(first, "name"))

        for model in (ByName, ByChoice):
            self.assertEqual(self.arrives(model, model(names=["ada"])).name, "ada")

    def test_the_wire_is_plain_json(self):
        self.arrives(Line, Line(Decimal("1.50")))
        self.assertEqual(self.jobs.enqueued[0].args, {"value": {"price": "1.50", "parts": []}})

    def test_a_missing_or_unknown_field_is_retried_and_named(self):
        for annotation, value, text in [
            (list[Line], [{}], "value[0].price is missing"), (Customer, {}, "value.id is"),
            (Reminder | None, {"due": "never", "note": 1}, "value.note is unknown"),
        ]:
            with self.subTest(annotation), self.assertRaises(ArgumentError) as raised:
                self.receive(annotation, value)
            self.assertIn(text, str(raised.exception))
            self.assertEqual(self.jobs.enqueued[-1].attempts, 10)

    def test_an_invalid_value_is_retried_and_its_error_names_only_the_field(self):
        for annotation, value, name in [
            (UUID, SECRET, "value is"), (Colour, SECRET, "value is"),
            (list[Line], [{"price": SECRET}], "value[0].price is"),
            (dict[str, date], {SECRET: SECRET}, "value[...] is"),
            (Customer | None, {"id": str(uuid4()), "age": SECRET}, "value.age is"),
        ]:
            with self.subTest(annotation), self.assertRaises(ArgumentError) as raised:
                self.receive(annotation, value)
            job = self.jobs.enqueued[-1]
            self.assertIn(name, str(raised.exception))
            logged = "".join(traceback.format_exception(job.error))
            self.assertNotIn(SECRET, job.last_error + logged)
            self.assertEqual((job.state, job.attempts), ("dead", 10))


class Calls(Case):
    def test_a_task_looks_like_its_function_and_can_be_pickled(self):
        self.assertEqual((declared.__name__, declared.__doc__, declared(2)),
                         ("declared", "Doubles.", 4))
        self.assertIs(pickle.loads(pickle.dumps(declared)), declared)
        self.assertEqual(pickle.loads(pickle.dumps(declared.options(delay=5)))(3), 6)

    def test_options_merge(self):
        connection = object()
        task = self.app.task(lambda: None).options(connection=connection, headers={"a": 1}, id=7)
        task.options(delay=timedelta(minutes=1), partition=8, headers={"b": 2}).enqueue()
        task.options(connection=None, id=None).enqueue()
        first, second = self.jobs.enqueued
        self.assertEqual((first.connection, first.id, first.partition, first.delay, first.headers),
                         (connection, "7", "8", 60, {"a": 1, "b": 2}))
        self.assertIsNone(second.connection)

    def test_an_invalid_policy_is_rejected_where_it_is_declared(self):
        for options in ({"retries": -1}, {"backoff": (9, 1)}, {"expires": -1},
                        {"backoff": (1, 10**9)}, {"timeout": 0}):
            with self.subTest(options), self.assertRaises(ValueError):
                App(NOWHERE).task(**options)(lambda: None)
        self.assertRaises(TypeError, App(NOWHERE).task, retries=1.5)


class Middleware(Case):
    def test_hooks_surround_plain_and_async_calls_in_their_order(self):
        seen = []

        @self.app.around_enqueue
        def add_user(job):
            job.headers["user"] = f"ada in {job.task}"
            yield

        for name in ("outer", "inner"):
            @self.app.around_run
            def hook(job, name=name):
                seen.append(name)
                try:
                    yield
                except KeyError:
                    seen.append((name, job.last_attempt))
                    raise

        @self.app.task(retries=1)
        async def flaky():
            seen.append(current_job().headers["user"])
            raise KeyError

        asyncio.run(flaky.enqueue_async())
        self.assertRaises(KeyError, self.jobs.run)
        self.assertEqual(seen, [step for last in (False, True) for step in (
            "outer", "inner", "ada in flaky", ("inner", last), ("outer", last))])

    def test_a_hook_receives_the_return_value(self) -> None:
        seen = []

        @self.app.around_run
        def plain_hook(job: Job) -> Generator[None, object, None]:
            seen.append(((yield), job.result))

        @self.app.around_run
        async def async_hook(job: Job) -> AsyncGenerator[None, object]:
            seen.append((yield))

        @self.app.task
        async def seven() -> int:
            return 7

        seven.enqueue()
        self.jobs.run()
        self.assertEqual(seen, [7, (7, 7)])

    def test_a_failure_hook_gets_the_message_without_the_traceback(self) -> None:
        errors = [ValueError("no: really\nmore"), PermanentError("hopeless"), KeyError(),
                  ExceptionGroup("both", [KeyError()])]
        seen = []
        self.app.on_failure(lambda failed: seen.append(failed.error_message))

        @self.app.task(retries=0)
        def fails(n: int) -> None:
            raise errors[n] from ValueError("the cause")

        fails.enqueue_many({"n": n} for n in range(len(errors)))
        self.jobs.run(raise_errors=False)
        self.assertEqual(seen, ["no: really", "hopeless", "", "both (1 sub-exception)"])

    def test_an_async_hook_surrounds_only_async_handlers(self):
        @self.app.around_run
        async def ignore_errors(job):
            try:
                yield
            except KeyError:
                await asyncio.sleep(0)

        @self.app.task
        async def fails():
            raise KeyError

        fails.enqueue()
        self.jobs.run()
        self.app.task(lambda: None).enqueue()
        self.assertRaisesRegex(TypeError, "ignore_errors cannot surround", self.jobs.run)


class TestMode(Case):
    def test_jobs_run_on_request_by_priority_with_their_children(self):
        ran = []

        @self.app.task
        def step(n: int):
            ran.append(n)
            if n == 1:
                step.enqueue(2)
                step.options(delay=60).enqueue(3)

        remote = self.app.task(remote=True, name="remote")(lambda: None)
        remote.enqueue()
        step.options(id="a", delay=3600).enqueue(1)
        self.assertTrue(step.options(id="a", delay=60).enqueue(-1).duplicate)
        step.options(priority=5).enqueue_many([{"n": 0}])
        self.assertEqual(ran, [])
        self.jobs.run()
        self.assertEqual(ran, [0, 1, 2])
        asyncio.run(self.jobs.run_async())
        self.assertEqual(ran, [0, 1, 2, 3])
        self.assertEqual(self.jobs.enqueued[0].state, "waiting")

    def test_async_jobs_share_an_event_loop_also_across_tests(self) -> None:
        loops = []

        @self.app.task
        async def note_loop() -> None:
            loops.append(asyncio.get_running_loop())

        for module in (None, asgiref.sync):  # which Django imports
            with mock.patch.dict(sys.modules, {"asgiref.sync": module}):
                for _ in range(2):
                    with capture(self.app, eager=True):
                        note_loop.enqueue()
            self.assertIs(loops.pop(), loops.pop())

    def test_a_task_that_is_called_directly_has_a_job(self) -> None:
        @self.app.workflow
        def plain(waits: bool) -> object:
            job = current_job()
            job.progress(1)
            return job.wait_for("go") if waits else (job.task, job.step("one", lambda: 1))

        @self.app.workflow
        async def not_plain(waits: bool) -> object:
            job = current_job()
            return await (job.wait_for_async("go") if waits else job.step_async("two", lambda: 2))

        self.assertEqual((plain(False), asyncio.run(not_plain(False))), (("plain", 1), 2))
        self.assertEqual(self.app.task(lambda: current_job().attempt)(), 1)
        self.assertRaisesRegex(StepError, "cannot wait for go", plain, True)
        self.assertRaisesRegex(StepError, "cannot wait for go", asyncio.run, not_plain(True))
        self.assertRaises(LookupError, current_job)
        self.assertEqual(self.jobs.enqueued, [])

    def test_a_handle_follows_a_recorded_job(self):
        errors = [Postpone(1), PermanentError("hopeless")]

        @self.app.task(track=True)
        def step() -> int:
            if errors:
                raise errors.pop(0)
            return 7

        job = step.enqueue()
        self.assertRaises(WaitTimeoutError, job.result)
        self.assertRaisesRegex(JobFailedError, "hopeless", job.result)
        self.assertEqual(job.retry().state, "waiting")
        self.assertEqual(asyncio.run(self.app.job("default", job.job_id).result_async()), 7)
        self.assertEqual(step.enqueue().cancel().state, "cancelled")

    def test_an_error_without_a_usable_text_fails_its_job(self) -> None:
        class Broken(Exception):
            def __str__(self) -> str:
                return self.missing

        @self.app.task(track=True, retries=0)
        def fails() -> None:
            raise Broken

        self.assertRaisesRegex(JobFailedError, "Broken", fails.enqueue().result)
