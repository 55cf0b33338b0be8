"""How options and arguments are checked, and the forms that they can take."""
import asyncio
import io
import re
from contextlib import nullcontext, redirect_stderr
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta, timezone
from email.utils import format_datetime
from functools import wraps
from time import monotonic
from typing import Any
from unittest import mock
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

from queen_broker import App, BrokerError, Debounce, Limit, QueenError, Throttled, current_job
from queen_broker.errors import describe
from queen_broker.testing import capture

from .case import WorkerCase
from .tasks import NOWHERE, Case, Colour, Customer, Span

FORKING = """
import os, sys
from queen_broker import App
app = App(push_timeout=60)  # a request that is repeated logs a warning
app.push(sys.argv[1], "before")
if not os.fork():
    app.push(sys.argv[1], "child")
    sys.exit()
os.wait()
app.push(sys.argv[1], "after")
"""


@dataclass
class Report:
    totals: dict


@dataclass
class Draft:
    totals: dict


@dataclass
class Signed(Report):
    author: str = ""


@dataclass
class Counted:
    rows: list
    count: int = field(init=False)

    def __post_init__(self) -> None:
        self.count = len(self.rows)


class Member(Customer):
    level: int = 1


def declare(app: App, annotation: object = Any, **options: Any) -> Any:
    def mail(value: object = None) -> None:
        raise KeyError

    mail.__annotations__ = {"value": annotation}
    return app.task(**{"name": uuid4().hex, **options})(mail)


class ScheduleOptions(Case):
    def test_an_option_without_effect_is_rejected(self) -> None:
        ignored = {"connection": mock.Mock(), "at": datetime.now(timezone.utc), "delay": 5,
                   "debounce": Debounce("a", 1), "id": 0, "reuse": False}
        for name, value in ignored.items():
            task = declare(self.app)
            copy = task.options(**{name: value})
            self.assertRaisesRegex(TypeError, f"option {name}", copy.schedule, every=60)
            with self.assertRaisesRegex(TypeError, f"option {name}"):
                copy.schedules.set("a", every=60)
            self.assertEqual(task.schedules.list(), [])

    def test_a_removal_cannot_have_a_connection(self) -> None:
        with self.assertRaisesRegex(TypeError, "option connection"):
            declare(self.app).options(connection=mock.Mock()).schedules.remove("a")

    def test_other_options_and_the_delay_of_the_task_are_allowed(self) -> None:
        task = declare(self.app, delay=5)
        task.options(priority=1, partition="a", connection=None, expires=9).schedules.set(
            "a", every=60)
        self.assertEqual(task.schedules.get("a").every, 60)


class Mistakes(Case):
    def tearDown(self) -> None:
        self.assertEqual(self.jobs.enqueued, [])

    def test_an_argument_that_would_arrive_changed(self) -> None:
        key = "a key of type int would arrive as str"
        (stale := Counted([])).rows.append(1)
        for annotation, value, text in [
            (dict, {1: 2}, key), (dict[str, date], {1: date.max}, key), (Any, [{"a": {1: 2}}], key),
            (Report | None, Report({1: 2}), key), (tuple[int, dict], (1, {1: 2}), key),
            (Any, Span(1, 2), "Span would arrive as list"), (Any, {1}, "set would arrive as list"),
            ("Missing", date.max, "date would arrive as str"), (str | UUID, uuid4(), "UUID would"),
            (list, [Colour.RED], "Colour would"), (Any, Report({}), "Report would arrive as dict"),
            (Report | Draft, Draft({}), "Draft would arrive as Report"),
            (Customer, Member(id=uuid4()), "Member would arrive as Customer"),
            (bytes, "abcd", "str would arrive as bytes"), (bytes | None, "abcd", "as bytes"),
            (dict[bytes, int], {"abcd": 1}, "as bytes"), (Counted, stale, "count of Counted would"),
        ]:
            with self.subTest(annotation), self.assertRaisesRegex(TypeError, re.escape(text)):
                declare(self.app, annotation).enqueue(value)

    def test_an_argument_that_the_worker_would_reject(self) -> None:
        for annotation, value in [
            (date, datetime.now()), (Report, Signed({})), (UUID | None, "text"), (Report, {}),
            *((list[each], [None]) for each in (UUID, Report, Customer)),
            (list[Colour], ["blue"]), (Span, [1]),
            (tuple[int, int], (1, 2, 3)), (set[str], "abc"), (dict[int, str], {"a": "b"}),
        ]:
            with self.subTest(annotation), self.assertRaisesRegex(TypeError, "is not (a )?valid"):
                declare(self.app, annotation).enqueue(value)

        @self.app.task
        def ship(order: UUID) -> None: ...

        self.assertRaisesRegex(TypeError, "NoneType is not a valid UUID", ship.enqueue, None)

    def test_a_header_that_would_arrive_changed(self) -> None:
        for headers in {"a": date.max}, {"a": {1}}, {1: 2}:
            task = declare(self.app).options(headers=headers)
            for call in (task.enqueue, lambda: task.schedules.set("a", every=60),
                         lambda: self.app.push("q", 1, headers=headers),
                         self.app.task(name=uuid4().hex)(
                             lambda: current_job().emit("q", 1, headers=headers))):
                self.assertRaisesRegex(TypeError, "in the headers", call)

    def test_a_delay_of_true_an_empty_id_and_one_mapping_for_many_jobs(self) -> None:
        task = declare(self.app)
        self.assertRaisesRegex(TypeError, "delay must be a duration", task.options, delay=True)
        self.assertRaisesRegex(BrokerError, "must not be empty", task.options(id="").enqueue)
        self.assertRaisesRegex(TypeError, "takes a list", task.enqueue_many, {"value": 1})

    def test_an_argument_that_is_nested_too_deeply(self) -> None:
        circular: list[object] = []
        circular += [circular, circular]
        for annotation, depth in (Any, 600), (Any, 990), (Report, 990), (Any, 0):
            value: Any = {} if depth else circular
            for _ in range(depth):
                value = {"totals": value}
            with self.assertRaisesRegex(BrokerError, "nested too deeply.*512 levels"):
                declare(self.app, annotation).enqueue(value)

    def test_a_wrong_type_that_python_accepts(self) -> None:
        with self.assertRaisesRegex(TypeError, "track of App.task must be bool or None, not str"):
            declare(self.app, track="false")
        with self.assertRaisesRegex(TypeError, "the option partition of App.push_async"):
            asyncio.run(self.app.push_async("q", 1, partition=("a", 1)))

    def test_an_unknown_option_of_a_queue(self) -> None:
        self.assertRaisesRegex(TypeError, "mean limit", self.app.queue, "q", rate_limit="5/s")
        self.assertRaisesRegex(TypeError, "mean lease_time", self.app.queue, "q", lease_tiem=5)
        self.app.queue("q", retryLimit=1)

    def test_an_error_names_the_option_or_the_likely_one(self) -> None:
        task = declare(app := App(NOWHERE))
        for call, options, text in [
            (App, {"broker": ""}, "App has no option broker; did you mean url"),
            (App, {"task_defaults": {"attempts": 3}}, "mean retries"),
            (App, {"track": "no"}, "option track"), (App, {"strict": True}, "no option strict$"),
            (app.task, {"max_retries": 3}, "mean retries"),
            (app.task, {"rate_limit": "1/s"}, "set limit with app.queue"),
            (app.task, {"backoff": 5}, "backoff"), (app.task, {"retry_on": 5}, "retry_on"),
            (app.workflow, {"timeoutMs": 5}, "mean timeout"),
            (app.work, {"concurrency": "5"}, "option concurrency"),
            (task.options, {"countdown": 5}, "mean delay"),
            (task.options, {"delay": "soon"}, "delay must be"),
            (task.options, {"at": "2030-01-31T09:00"}, "at must be .* with a time zone"),
            (task.schedule, {"tz": "UTC"}, "mean timezone"),
            (task.schedule, {"timezone": timezone(timedelta(hours=1))}, "timezone must be"),
            (app.job("q", "a").result, {"timeout_ms": 5}, "mean timeout"),
            (app.queues["q"].jobs, {"withArgs": True}, "mean with_args"),
            (Limit, {"max": 5}, "mean rate"), (Debounce, {"maxWait": 5}, "mean max_wait"),
        ]:
            with self.subTest(options):
                self.assertRaisesRegex((TypeError, ValueError), text, call, **options)


class Forms(Case):
    def test_an_annotation_that_cannot_be_followed_does_not_stop_an_enqueue(self) -> None:
        class Opaque(tuple):
            first: int
            __signature__ = 0

        declare(self.app, Opaque, remote=True).enqueue([1])
        self.assertEqual(self.jobs.enqueued[0].args, {"value": [1]})

    def test_an_argument_that_the_worker_can_restore_is_accepted(self) -> None:
        for annotation, value in [(Counted, Counted([1])), (UUID, str(uuid4())), (Report, None),
                                  (Report, {"totals": {}})]:
            declare(self.app, annotation).enqueue(value)
        self.assertEqual(len(self.jobs.enqueued), 4)

    def test_an_error_loses_the_secrets_of_each_form_of_url(self) -> None:
        for text, stored in {
            "('http://h/x?q=o'b&key=SECRET'), then": "('http://h/x'), then",
            'http://h/x?f={"a":1}&k=SECRET failed': "http://h/x failed",
            "http://h/o'b?a=b c&k=SECRET failed": "http://h/o'b failed",
            "postgres://u:a/SECRET@h/db": "postgres://h/db",
            r'{"url":"https:\/\/u:SECRET@h\/x?k=SECRET"}': r'{"url":"https:\/\/h\/x"}',
            "http://h/x#token=SECRET": "http://h/x",
            "http://h:80/@ada/x?to=a@b&k=SECRET": "http://h:80/@ada/x",
        }.items():
            self.assertEqual(describe(OSError(text)), stored)

    def test_a_tuple_may_arrive_as_a_list(self) -> None:
        declare(self.app).enqueue({"point": (1, 2)})
        self.assertEqual(self.jobs.enqueued[0].args, {"value": {"point": [1, 2]}})

    def test_a_task_has_the_parameters_of_its_decorator(self) -> None:
        def publish(show: Report, day: date, note: str = "") -> list[object]:
            return [show.totals, day.year]

        def renames(show_id: int, *args: Any, **kwargs: Any) -> object:
            return publish(Report({"id": show_id}), *args, **kwargs)

        def closed(show_id: int, day: date) -> object:
            return publish(Report({"id": show_id}), day)

        def passes(*args: Any, **kwargs: Any) -> object:
            return renames(*args, **kwargs)

        for wrapper in wraps(publish)(renames), wraps(publish)(closed), wraps(renames)(passes):
            task = self.app.task(name=uuid4().hex, track=True)(wrapper)
            for job in task.enqueue(show_id=7, day=date.max), task.enqueue(7, day=date.max):
                self.assertEqual(job.result(), [{"id": 7}, 9999])
            self.assertRaises(TypeError, task.enqueue, show=7, day=date.max)
            self.assertRaises(TypeError, task.enqueue, 7, day=date.max, unknown=1)

    def test_a_duration_can_be_any_kind_of_number(self) -> None:
        class Scalar:  # as an array without dimensions
            def __float__(self) -> float:
                return 3.0

        self.assertEqual(Throttled(Scalar()).delay, 3)

    def test_durations_and_times_can_be_text(self) -> None:
        task = declare(self.app, timeout="1h", backoff=("1s", "5m"))
        delays = {"250ms": 0.25, "30": 30, "30s": 30, "1.5m": 90, "2h": 7200, "1d": 86_400}
        for text in delays:
            task.options(delay=text, expires=text).enqueue()
        self.assertEqual([job.delay for job in self.jobs.enqueued], list(delays.values()))
        task.options(at="2001-01-01T00:00Z", expires="1970-01-01T01:00:07+01:00").enqueue()
        self.assertEqual(self.jobs.enqueued[-1].payload["expiresAt"], 7000)

    def test_a_workflow_sleeps_for_a_duration_as_text_and_until_a_saved_date(self) -> None:
        @self.app.workflow
        def flow() -> None:
            job = current_job()
            self.assertRaisesRegex(TypeError, "mean retries", job.step, "a", dict, max_retries=1)
            self.assertRaisesRegex(TypeError, "option retries", job.step, "a", dict, retries="1")
            job.sleep("first", "5m")
            job.sleep_until("second", job.step(
                "due", lambda: datetime.now(timezone.utc) + timedelta(days=1), timeout="1m"))

        handle = flow.enqueue()
        for duration, waits_for in [(0, "first"), ("4m", "first"), ("1m", "second"), ("1d", None)]:
            self.jobs.skip(duration)
            self.jobs.run()
            self.assertEqual(handle.status().waits_for, waits_for)

    def test_throttled_takes_any_retry_after_header(self) -> None:
        self.assertEqual([Throttled(each).delay for each in ("30", None)], [30, 10])
        in_a_year = datetime.now(timezone.utc) + timedelta(days=365)
        delays = {"30": 30, 30: 30, "0": 1, None: 10, "": 10, "soon": 10, "-5": 10,
                  "Wed, 21 Oct 2015 07:28:00 GMT": 1, in_a_year: 604_800,
                  format_datetime(in_a_year, usegmt=True): 604_800}
        self.assertEqual({each: Throttled.from_retry_after(each).delay for each in delays}, delays)

    def test_a_task_has_the_defaults_of_its_app_unless_it_gives_its_own(self) -> None:
        app = App(NOWHERE, track=True, task_defaults={"queue": "mail", "retries": 1})
        with capture(app) as jobs:
            for options in ({}, {"retries": None}, {"queue": "default"}, {"at_most_once": True}):
                declare(app, **options).enqueue()
            app.workflow(lambda: 1 / 0).enqueue()
            jobs.run(raise_errors=False)
        self.assertEqual([(job.queue, job.attempts) for job in jobs.enqueued],
                         [("mail", 2), ("mail", 10), ("default", 2), ("mail", 1), ("mail", 2)])

    def test_at_most_once_needs_tracking_and_excludes_retries(self) -> None:
        for options in ({}, {"track": True, "retries": 1}):
            with self.assertRaisesRegex(ValueError, "at_most_once"):
                declare(self.app, at_most_once=True, **options)


class WithBroker(WorkerCase):
    def test_a_running_producer_notices_that_encryption_has_ended(self) -> None:
        app = self.app()
        app.queue(self.queue, encryption_enabled=True)
        app.push(self.queue, 0)
        with mock.patch("queen_broker.client.queue_checks.monotonic") as clock:
            clock.return_value = monotonic() + 31
            app.push(self.queue, 1)
            self.broker.call("configure", {"queue": self.queue, "mode": "merge",
                                           "options": {"encryptionEnabled": False}})
            clock.return_value += 31
            for _ in range(2):
                self.assertRaisesRegex(QueenError, "would be readable", app.push, self.queue, 2)
        self.assertEqual(self.broker.depth(self.queue), (2, 0))

    def test_a_delayed_id_is_a_duplicate_in_the_test_mode_only_as_in_the_broker(self) -> None:
        app = self.app()
        charge, ship = (app.task(queue=self.queue, name=name)(lambda: None) for name in "ab")
        for mode in nullcontext(), capture(app):
            with mode:
                for first, second in (0, 60), (60, 0):
                    charge.options(id=first, delay=first).enqueue()
                    other = ship.options(id=first, delay=second)
                    self.assertEqual([other.enqueue().duplicate for _ in "12"], [False, True])
        with capture(app) as jobs:
            charge.options(id="due", delay=60).enqueue()
            jobs.run()
            self.assertTrue(charge.options(id="due").enqueue().duplicate)

    def test_every_option_of_the_broker_is_known(self) -> None:
        self.create_queue()
        options = self.broker.options(self.queue)
        with self.assertNoLogs("queen_broker"):
            self.app().queue(self.queue, **options)

    def test_a_worker_takes_text_a_zone_object_and_no_timeout(self) -> None:
        app = self.app(name=self.queue)
        app.queue(self.queue, lease_time="2m", retry_delay="3s")
        task = app.task(queue=self.queue, name="seven", timeout=None, track=True)(lambda: 7)
        task.schedule(cron="0 0 29 2 *", timezone=ZoneInfo("Europe/Rome"))
        job = task.enqueue()
        app.work(drain=True, grace="1m")
        self.assertEqual(job.result("1m"), 7)
        options = self.broker.options(self.queue)
        self.assertEqual((options["leaseTime"], options["retryDelay"]), (120, 3000))
        timer = self.broker.call(f"timers/{self.escaped_queue}/schedule:seven")
        self.assertEqual(timer["timezone"], "Europe/Rome")

    def test_a_worker_runs_with_a_closed_standard_error(self) -> None:
        app = self.app()
        job = app.task(queue=self.queue, name="seven", track=True)(lambda: 7).enqueue()
        with redirect_stderr(io.StringIO()) as stream:
            stream.close()
            app.work(drain=True)
        self.assertEqual(job.result(), 7)

    def test_the_exit_of_a_forked_child_leaves_the_connection_of_its_parent(self) -> None:
        # Python 3.12 warns of every fork in a process with threads.
        parent = self.run_program("-Wignore::DeprecationWarning", "-c", FORKING, self.queue)
        self.assertEqual((parent.wait(60), (self.folder / "stderr").read_text()), (0, ""))

    def test_a_declaration_that_may_have_no_effect_warns_or_raises(self) -> None:
        app = self.app(name=self.queue)
        task = declare(app, queue=self.other, name="far", remote=True)
        app.consumer(self.queue)(print)
        app.on_failure(print)
        task.enqueue()

        async def work() -> None:
            async with app.running():
                for late in app.consumer("late"), app.task(queue="late"), app.on_start:
                    self.assertRaisesRegex(RuntimeError, "before the worker", late, lambda: None)

        with self.assertLogs("queen_broker", "WARNING") as logs:
            task.schedule(cron="0 0 29 2 *")
            app.queue(self.other, concurrency=2)
            asyncio.run(work())
        for text in ["schedule far is declared after", "-other is declared after",
                     "its concurrency has no effect", "its failure hook has no effect"]:
            self.assertIn(text, "\n".join(logs.output))
