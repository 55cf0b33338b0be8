"""The Django support. The step `python_latest` repeats these tests with Django 6."""
import socket
import urllib.request
from importlib.util import find_spec
from unittest import skipUnless

import django
import psycopg

from support.broker import reserve_port
from support.runner import slow
from support.waiting import eventually

from .case import WorkerCase


class Django(WorkerCase):
    def setUp(self):
        super().setUp()
        self.create_queue(retryLimit=0)

    def run_django(self, *arguments, **settings):
        return self.run_program("-m", *arguments, env={"DJANGO_SETTINGS_MODULE": "blog.settings"},
                                **{"database": self.broker.database, **settings})

    def test_every_job_gets_a_working_connection(self):
        self.run_django("queen_broker", "worker", "blog.tasks:app", "--concurrency", 1)
        database = self.enterContext(psycopg.connect(**self.broker.database, autocommit=True))
        for n, name in enumerate(["query", "query", "query_async", "query_async"]):
            self.enqueue(name, n=n)
            [event] = self.events.wait("end", n=n)
            self.wait_until_finished()
            database.execute("SELECT pg_terminate_backend(%s, 60000)", [event["session"]])

    def test_a_job_joins_the_transaction_if_the_broker_shares_the_database(self):
        self.check_transactions(deferred=0)

    def test_a_job_is_otherwise_sent_after_the_commit(self):
        self.check_transactions(deferred=1, queen={"SHARED_DATABASE": False})

    def test_a_job_is_sent_although_an_earlier_callback_raises(self) -> None:
        script = self.run_django("blog.scripts", "commit_behind_a_failing_callback",
                                 queen={"SHARED_DATABASE": False})
        self.events.wait("raised")
        self.assertEqual((script.wait(60), self.broker.depth(self.queue)), (0, (1, 0)))

    def test_a_job_is_not_staged_in_a_database_that_the_broker_does_not_use(self) -> None:
        script = self.run_django("blog.scripts", "commit_one", database=self.unread_database())
        self.assertEqual((script.wait(60), self.broker.depth(self.queue)), (0, (1, 0)))

    def test_only_a_test_runner_keeps_calls_from_the_broker(self) -> None:
        self.assertEqual(self.run_django("blog.scripts", "before_and_during_tests").wait(60), 0)
        self.assertEqual(self.broker.depth(self.queue), (1, 0))
        self.assertEqual(self.broker.job(self.queue, "real")["state"], "waiting")

    def test_a_test_does_not_see_the_jobs_of_the_previous_one(self):
        self.assertEqual(self.run_django("blog.scripts", "two_tests").wait(60), 0,
                         (self.folder / "stderr").read_text())

    def test_an_outage_raises_after_the_other_callbacks(self) -> None:
        url = f"http://127.0.0.1:{self.enterContext(reserve_port()).getsockname()[1]}"
        self.assertEqual(self.errors_of_commit(URL=url, PUSH_TIMEOUT=2.5), ["UnavailableError"])

    def test_a_rejected_job_raises_after_the_other_callbacks(self) -> None:
        proxy = self.proxy()
        proxy.inject("resources", [(401, {}, {"error": "expired", "code": "unauthorized"})])
        self.assertEqual(self.errors_of_commit(URL=proxy.url), ["BrokerError"])

    def test_the_id_of_another_task_raises_after_the_commit(self) -> None:
        self.run_django("blog.scripts", "commit_with_the_id_of_another_task",
                        queen={"SHARED_DATABASE": False})
        self.assertEqual(self.events.wait("raised")[0]["error"], "IdConflictError")

    def test_the_jobs_of_a_commit_share_requests_and_precede_a_later_callback(self) -> None:
        proxy = self.proxy()
        self.run_django("blog.scripts", "commit_many",
                        queen={"SHARED_DATABASE": False, "URL": proxy.url})
        self.assertEqual([each["waiting"] for each in self.events.wait("counted", 2)], [300, 600])
        self.assertLess(len(proxy.bodies("push")), 300)

    def errors_of_commit(self, **queen: object) -> list[str]:
        self.run_django("blog.scripts", "commit_with_a_failing_send",
                        queen={"SHARED_DATABASE": False, **queen})
        self.events.wait("end")
        self.assertEqual(len(self.events.find("committed")), 3)
        self.events.wait_for_log("was not enqueued after its transaction")
        return [each["error"] for each in self.events.find("raised")]

    def test_a_child_process_knows_the_tasks_that_only_the_urls_import(self):
        self.enqueue("export")
        self.run_django("django", "queen_worker", "--processes", 1)
        self.events.wait("end", n="export")
        self.assertEqual(eventually(lambda: self.broker.timers(self.queue))[0]["cron"], "0 1 1 1 *")

    def test_a_schedule_must_name_its_zone_unless_django_uses_utc(self) -> None:
        self.run_django("blog.scripts", "schedule_without_a_zone")
        for each in self.events.wait("raised", 2):
            self.assertIn('needs a timezone, such as "Europe/Rome"', each["text"])

    def check_transactions(self, deferred, **settings):
        script = self.run_django("blog.scripts", "transactions", **settings)
        self.assertEqual(self.events.wait("enqueued")[0]["deferred"], deferred)
        self.assertEqual(self.broker.depth(self.queue), (0, 0))
        self.open("commit")
        self.assertEqual(script.wait(60), 0)
        eventually(lambda: self.broker.depth(self.queue) == (2, 0))
        self.assertEqual([each["data"]["args"]["n"] for each in self.broker.take(self.queue)],
                         ["automatic", "explicit"])

    @slow
    @skipUnless(find_spec("gevent"), "gevent is not installed")
    def test_views_keep_working_under_gevent(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.descriptors = [listener.fileno()]
        server = self.run_django("gunicorn", "-k", "gevent", "--bind", f"fd://{listener.fileno()}",
                                 "blog.web")
        self.addCleanup(self.stop, server)
        for _ in range(3):
            with urllib.request.urlopen(f"http://127.0.0.1:{listener.getsockname()[1]}/",
                                        timeout=60) as response:
                self.assertEqual(response.read(), b"ok")
        self.assertEqual(self.broker.depth(self.queue), (3, 0))

    @slow
    @skipUnless(django.VERSION >= (6,), "this needs Django 6")
    def test_jobs_share_a_small_pool(self):
        for n in range(40):
            self.enqueue("query_async" if n % 4 else "query", n=n)
        self.run_django("django", "queen_worker", pool={"min_size": 2, "max_size": 2})
        self.assertEqual(len({each["session"] for each in self.events.wait("end", 40)}), 2)

    @slow
    @skipUnless(django.VERSION >= (6,), "this needs Django 6")
    def test_the_backend_for_the_tasks_framework(self):
        self.run_django("django", "queen_worker")
        self.run_django("blog.scripts", "tasks_framework")
        self.events.wait("results", values=[[2, 1], "hello ada"], error="ZeroDivisionError",
                         later="READY", attempts=[1, 2])
        self.events.wait("finished", task="divide", priority=100, is_timed=True)
        self.events.wait("read", priority=-7, queue=self.other, is_due_as_sent=True, args=["later"])
        self.events.wait("finished", task="leave", status="FAILED")
        self.events.wait("staged", status="READY", short_id=True)
        self.assertEqual([each["status"] for each in self.events.find("finished", task="patient")],
                         ["SUCCESSFUL"])
