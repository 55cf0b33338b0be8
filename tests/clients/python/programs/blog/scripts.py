"""python -m blog.scripts FUNCTION"""
import sys
import time
import unittest
from contextlib import suppress
from datetime import timedelta
from functools import partial

import django
from django.core import mail
from django.core.management import call_command
from django.db import connection, transaction
from django.test import TransactionTestCase
from django.test.utils import setup_test_environment
from django.utils import timezone
from report import SETTINGS, emit, wait_for

from queen_broker import JobNotFoundError, QueenError


def transactions():
    from .tasks import query
    with transaction.atomic():
        with suppress(KeyError), transaction.atomic():
            query.enqueue("rolled back")
            raise KeyError
        query.enqueue("automatic")
        emit("enqueued", deferred=len(connection.run_on_commit))
        wait_for("commit")
    with transaction.atomic():
        query.options(connection=connection).enqueue("explicit")


def before_and_during_tests() -> None:
    from .tasks import app, query
    mail.get_connection("django.core.mail.backends.locmem.EmailBackend")
    query.options(job_id="real").enqueue("real")
    setup_test_environment()
    with suppress(QueenError):
        app.queues[query.queue].purge()
    with suppress(JobNotFoundError):
        app.job(query.queue, "real").cancel()
    query.enqueue("recorded")


def commit_with_a_failing_send() -> None:
    from .tasks import app

    @transaction.atomic  # the error must not come from this transaction
    def callback() -> None:
        emit("committed")

    try:
        with transaction.atomic():
            app.push(SETTINGS["queue"], "lost")
            with suppress(KeyError), transaction.atomic():
                raise KeyError
            transaction.on_commit(callback)
            transaction.on_commit(callback)
    except QueenError as error:
        emit("raised", error=type(error).__name__)
    callback()
    emit("end")


def commit_behind_a_failing_callback() -> None:
    from .tasks import query
    try:
        with transaction.atomic():
            transaction.on_commit(lambda: 1 / 0)
            query.enqueue("sent")
    except ZeroDivisionError:
        emit("raised")


def commit_one() -> None:
    from .tasks import query
    with transaction.atomic():
        query.enqueue("sent")


def commit_many() -> None:
    from .tasks import app, query

    def count() -> None:
        emit("counted", waiting=app.queues[SETTINGS["queue"]].counts().waiting)

    with transaction.atomic():
        for _ in range(2):
            query.enqueue_many([{"n": n} for n in range(300)])
            transaction.on_commit(count)


def commit_with_the_id_of_another_task() -> None:
    from .tasks import query, query_async
    query.options(job_id="order").enqueue()
    try:
        with transaction.atomic():
            query_async.options(job_id="order").enqueue()
    except QueenError as error:
        emit("raised", error=type(error).__name__)


def schedule_without_a_zone() -> None:
    from .tasks import query
    for declare in query.schedule, partial(query.schedules.set, "a"):
        try:
            declare(cron="0 9 * * *")
        except ValueError as error:
            emit("raised", text=str(error))


def two_tests():
    from .tasks import query

    class Case(TransactionTestCase):
        def test_first(self):
            self.assertFalse(query.options(job_id="same").enqueue().duplicate)

        test_second = test_first

    setup_test_environment()
    call_command("migrate", verbosity=0)
    suite = unittest.defaultTestLoader.loadTestsFromTestCase(Case)
    sys.exit(not unittest.TextTestRunner().run(suite).wasSuccessful())


def tasks_framework():
    from .tasks import divide, greet, leave, patient
    due = timezone.now() + timedelta(hours=1)
    later = greet.using(
        run_after=due, priority=-7, queue_name=SETTINGS["queue"] + "-other").enqueue("later")
    read = greet.get_result(later.id)
    emit("read", priority=read.task.priority, queue=read.task.queue_name, args=read.args,
         is_due_as_sent=read.task.run_after == due and len(read.id) < 64)
    with transaction.atomic():
        staged = patient.enqueue()
        staged.refresh()
        emit("staged", status=staged.status, short_id=len(staged.id) < 64)
    results = [divide.using(priority=100).enqueue(6, b=3), divide.enqueue(1, 0),
               greet.enqueue(name="ada"), staged, leave.enqueue(),
               divide.using(backend="persistent").enqueue(1, 0)]
    for result in results:
        while not result.is_finished:
            time.sleep(0.02)
            result.refresh()
    emit("results", values=[results[0].return_value, results[2].return_value],
         error=results[1].errors[0].exception_class.__name__,
         attempts=[results[1].attempts, results[5].attempts],
         later=greet.get_result(later.id).status)


django.setup()
globals()[sys.argv[1]]()
