"""A Celery worker."""
import os
import subprocess
import sys

from case import SqsTest
from support.aws import sqs_client
from support.broker import Broker
from support.waiting import eventually


def setUpModule():
    SqsTest.broker = Broker()
    SqsTest.sqs = sqs_client(SqsTest.broker.url)
    os.environ["QUEEN_ADDRESS"] = SqsTest.broker.address


class Tools(SqsTest):
    def start_worker(self):
        worker = subprocess.Popen([sys.executable, "-B", "-m", "celery", "--quiet", "--app",
                                   "celery_app", "worker", "--pool", "solo"])
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        return worker

    def test_celery_finishes_the_tasks_of_a_killed_worker(self):
        from celery_app import record

        folder = self.broker.folder
        names = ["first", "fatal", "third", "fourth"]
        for name in names:
            record.delay(str(folder), name)
        worker = self.start_worker()
        eventually((folder / "started").exists)
        worker.kill()
        self.assertFalse((folder / "fatal.done").exists())

        self.start_worker()
        eventually(lambda: all((folder / f"{name}.done").exists() for name in names))
        url = self.sqs.get_queue_url(QueueName="celery")["QueueUrl"]
        eventually(lambda: self.counts(url) == (0, 0, 0))
