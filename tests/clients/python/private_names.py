"""The library goes on, with one warning, if a private name of another package changes."""
import asyncio
import threading
import unittest
from contextvars import ContextVar
from importlib.util import find_spec
from textwrap import dedent
from unittest import mock, skipUnless

from harness.output import OutputScenario
from queen_broker.base import asyncio_internals
from queen_broker.base.private_names import warn_of_change
from queen_broker.jobs import current
from queen_broker.worker.run.executor_calls import ExecutorCalls

WARNING = "is missing or has changed"
DJANGO = """
    import django, sys
    from django.conf import settings
    settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3",
                                              "NAME": ":memory:"}}, QUEEN=dict(%s))
    django.setup()
    from django.db import connection, transaction
    from queen_broker.django import app
"""
WITHOUT_TEST_STATE = """
    import django.test.utils as utils
    del utils._TestState
    utils.setup_test_environment = lambda: None
"""
PUSH_TWICE = """
    for n in range(2):
        with transaction.atomic():
            app.push(queue, n)
"""


class Programs(OutputScenario):
    language = "python"

    def run_program(self, *parts):
        return self.program(python="\n".join(map(dedent, parts))).wait(60)

    def check_pushes(self, *parts, warnings=1):
        self.assertEqual(self.run_program(*parts), 0, self.log())
        self.assertEqual(self.broker.depth(self.queue), (2, 0))
        self.assertEqual(self.log().count(WARNING), warnings, self.log())

    def run_job(self, set_up):
        self.work(python=dedent(set_up) + dedent("""
            @app.task(queue=queue, track=True)
            def greet():
                log.warning("hello")
                return 1
        """))
        self.enqueue("greet", "j")
        self.assertEqual(self.finished("j").get("result"), 1, self.log())

    def test_asgiref_may_keep_any_value_in_its_variable(self):
        self.run_job("""
            import contextvars
            from django.conf import settings
            settings.configure()
            contextvars.ContextVar("asgiref.local").set(object())
        """)
        self.assertNotIn(WARNING, self.log())

    def test_django_needs_no_time_zone(self):
        self.run_job("""
            from django.conf import settings
            settings.configure(USE_TZ=False, TIME_ZONE=None)
            app.on_start(lambda: None)
        """)

    def test_a_job_is_sent_after_the_commit_if_django_stores_its_callbacks_differently(self):
        self.check_pushes(DJANGO % "", """
            callbacks, wrapper = [], type(transaction.get_connection())
            wrapper.on_commit = lambda _, callback: callbacks.append(callback)
            wrapper.run_and_clear_commit_hooks = lambda _: callbacks and callbacks.pop()()
        """, PUSH_TWICE)

    def test_a_program_reaches_the_broker_without_the_state_of_tests(self):
        self.check_pushes(DJANGO % "", WITHOUT_TEST_STATE, PUSH_TWICE)

    def check_rejection(self, runner):
        self.assertEqual(self.run_program(DJANGO % "", WITHOUT_TEST_STATE, runner, PUSH_TWICE), 1)
        self.assertIn('set QUEEN["TEST_MODE"]', self.log())
        self.assertEqual(self.broker.depth(self.queue), (0, 0))

    def test_djangos_runner_does_not(self):
        self.check_rejection("sys.argv[1:] = ['test']")

    def test_nor_does_pytest(self):
        self.check_rejection("sys.modules['pytest'], os.environ['PYTEST_VERSION'] = os, '9'")

    def test_a_runner_reaches_the_broker_if_the_setting_says_so(self):
        self.check_pushes(DJANGO % "TEST_MODE=False", WITHOUT_TEST_STATE,
                          "sys.argv[1:] = ['test']", PUSH_TWICE, warnings=0)

    def test_so_does_pytest_if_it_has_not_set_up_djangos_tests(self):
        self.check_pushes(DJANGO % "", "import django.test.utils", """
            sys.modules['pytest'], os.environ['PYTEST_VERSION'] = os, '9'
        """, PUSH_TWICE, warnings=0)

    @skipUnless(find_spec("gevent"), "gevent is not installed")
    def test_a_producer_under_gevent_goes_on_without_the_functions_that_switch_loops(self):
        self.check_pushes("""
            from gevent import monkey
            monkey.patch_all()
            del asyncio._leave_task
            for n in range(2):
                app.push(queue, n)
        """)


class Attributes(unittest.TestCase):
    def setUp(self):
        warn_of_change.cache_clear()
        self.loop = asyncio.new_event_loop()
        self.addCleanup(self.loop.close)

    def check(self, name, expected, function, *arguments):
        with self.assertLogs("queen_broker") as logs:
            self.assertEqual([function(*arguments) for _ in range(2)], [expected] * 2)
        self.assertEqual(len(logs.output), 1)
        self.assertIn(name, logs.output[0])

    def future(self, **attributes):
        return type("Future", (), {"_asyncio_future_blocking": False, "done": lambda _: False,
                                   "__module__": "asyncio.tasks", **attributes})()

    def test_a_loop_whose_callbacks_are_hidden_counts_as_busy(self):
        for ready in None, [object()]:
            warn_of_change.cache_clear()
            with self.subTest(ready), mock.patch.object(self.loop, "_ready", ready):
                self.check("_ready", True, asyncio_internals.has_ready_callback, self.loop,
                           ContextVar("any"), 1)

    def test_a_future_whose_callbacks_are_hidden_has_no_thread(self):
        self.check("_callbacks", None, asyncio_internals.awaited_thread,
                   self.future(_callbacks=[print], _children=[]))

    def test_a_task_that_hides_what_it_waits_for_has_no_thread(self):
        self.check("_fut_waiter", None, asyncio_internals.awaited_thread,
                   self.future(_callbacks=None, get_coro=None))

    def test_nor_has_a_gather_that_hides_its_children(self):
        self.check("_children", None, asyncio_internals.awaited_thread,
                   self.future(_callbacks=None))

    def test_nor_has_a_future_if_threads_report_to_it_differently(self):
        with mock.patch.dict(vars(asyncio.futures)) as names:
            del names["_chain_future"]
            self.check("_chain_future", None, asyncio_internals.awaited_thread,
                       self.loop.create_future())

    def test_the_running_python_has_all_of_these_names(self):
        async def find_thread():
            gate = threading.Event()
            task = asyncio.ensure_future(asyncio.to_thread(gate.wait))
            both = asyncio.gather(task)
            await asyncio.sleep(0)
            found = asyncio_internals.awaited_thread(both)
            asyncio_internals.has_ready_callback(self.loop, ContextVar("any"), 1)
            gate.set()
            await both
            return found

        with self.assertNoLogs("queen_broker"):
            thread = self.loop.run_until_complete(find_thread())
        self.assertIs(thread.result(), True)

    def test_a_thread_that_hides_its_context_keeps_its_job(self):
        with mock.patch("threading.current_thread", lambda: mock.Mock(spec=["name"])):
            self.check("_context", False, current._is_in_first_context)

    def test_a_loop_that_cannot_be_patched_still_runs_its_calls(self):
        loop = type("Loop", (), {"__slots__": (), "run_in_executor": lambda *_: "result"})()
        ExecutorCalls.of(loop)
        self.assertEqual(loop.run_in_executor(None, print), "result")
