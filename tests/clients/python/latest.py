"""What needs Python 3.14, or packages that are newer than Debian's."""
import shutil
import subprocess
import sys
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING

from pydantic import AliasChoices, AliasPath, BaseModel, Field

from queen_broker import current_job
from queen_broker.testing import capture

from .case import WorkerCase

if TYPE_CHECKING:
    from decimal import Decimal


class Latest(WorkerCase):
    def test_an_annotation_may_be_imported_only_for_type_checking(self):
        app = self.app()

        @app.task(track=True)
        def invoice(total: Decimal, due: date) -> list[str]:
            def tax() -> Decimal:
                return total

            current_job().step("tax", tax)
            return [type(total).__name__, type(due).__name__]

        with capture(app):
            self.assertEqual(invoice.enqueue("1.5", date.today()).result(), ["str", "date"])

    def test_each_job_has_its_own_sentry_scope(self):
        self.create_queue(retryLimit=0)
        for name in ("for_user", "for_user_async"):
            self.enqueue(name, user="ada")
            self.enqueue(name, user=None)
        self.run_program("-m", "queen_broker", "worker", "with_sentry", "--concurrency", 1)
        self.assertEqual(
            [(each["task"], each["user"], each["error"]) for each in self.events.wait("sentry", 4)],
            [(name, user, "KeyError") for name in ("for_user", "for_user_async")
             for user in ({"id": "ada"}, None)])

    def test_a_sentry_event_has_no_arguments(self):
        self.create_queue(retryLimit=0)
        self.enqueue("for_user", user=None, password="hunter2")
        self.run_program("-m", "queen_broker", "worker", "with_sentry")
        self.assertNotIn("hunter2", self.events.wait("sentry")[0]["text"])

    def test_a_field_with_a_one_way_alias_arrives(self):
        class Options(BaseModel):
            read: bool = Field(False, validation_alias="readAs")
            written: bool = Field(False, serialization_alias="writtenAs")
            nested: bool = Field(False, validation_alias=AliasChoices(AliasPath("a", "b"), "c"))

        class Request(BaseModel):
            options: dict[str, list[Options]]

        sent = Request(options={"x": [Options(readAs=True, written=True, c=True)]})
        app, received = self.app(), []

        @app.task
        def run(request: Request):
            received.append(request)

        with capture(app, eager=True):
            run.enqueue(sent)
        self.assertEqual(received, [sent])

    def test_the_newest_setuptools_builds_the_wheel_without_a_deadline(self):
        source = shutil.copytree(Path(__file__).parents[3] / "clients/python", self.folder / "copy")
        build = "from setuptools import build_meta; print(build_meta.build_wheel('.'))"
        result = subprocess.run([sys.executable, "-c", build], cwd=source, check=True, text=True,
                                capture_output=True)
        self.assertIn("queen_broker/django/management/commands/queen_worker.py", result.stdout)
        self.assertNotRegex(result.stderr, r"By 20\d\d")
