"""What programs of other libraries expect."""
import unittest
from dataclasses import dataclass
from datetime import datetime, timezone
from zoneinfo import ZoneInfo

from queen_broker import App
from queen_broker.testing import capture


@dataclass
class Doc:
    path: str

    def __post_init__(self) -> None:
        raise FileNotFoundError(self.path)


app = App(strict=True)


@app.task(retries=0)
def remind(times: list[datetime], doc: Doc | None = None) -> None: ...


class Newcomers(unittest.TestCase):
    def test_the_methods_of_celery_point_to_enqueue(self) -> None:
        for name in ("delay", "apply_async"):
            self.assertRaisesRegex(AttributeError, "enqueue", getattr, remind, name)

    def test_a_lost_time_zone_is_a_warning_in_strict_mode(self) -> None:
        with capture(app):
            with self.assertNoLogs("queen_broker"):
                remind.enqueue([datetime(2027, 3, 24, 9, tzinfo=each)
                                for each in (timezone.utc, ZoneInfo("UTC"), None)])
            with self.assertLogs("queen_broker") as logs:
                remind.enqueue([datetime(2027, 3, 24, 9, tzinfo=ZoneInfo("Europe/London"))])
        self.assertIn("without its time zone", logs.output[0])

    def test_the_error_of_a_constructor_is_named_without_its_text(self) -> None:
        with capture(app) as jobs, self.assertLogs("queen_broker"):
            remind.enqueue([], {"path": "secret"})
            jobs.run(raise_errors=False)
        self.assertIn("is not a valid Doc (FileNotFoundError)", jobs.enqueued[0].last_error)
        self.assertNotIn("secret", jobs.enqueued[0].last_error)
