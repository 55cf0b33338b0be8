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


app = App()


@app.task(retries=0)
def remind(times: list[datetime], doc: Doc | None = None) -> None: ...


class Newcomers(unittest.TestCase):
    def test_the_methods_of_celery_point_to_enqueue(self) -> None:
        for name in ("delay", "apply_async"):
            self.assertRaisesRegex(AttributeError, "enqueue", getattr, remind, name)

    def test_a_time_zone_that_would_be_lost_is_rejected(self) -> None:
        with capture(app) as jobs:
            remind.enqueue([datetime(2027, 3, 24, 9, tzinfo=each)
                            for each in (timezone.utc, ZoneInfo("UTC"), None)])
            with self.assertRaisesRegex(TypeError, "without its time zone; convert it to UTC"):
                remind.enqueue([datetime(2027, 3, 24, 9, tzinfo=ZoneInfo("Europe/London"))])
        self.assertEqual(len(jobs.enqueued), 1)

    def test_the_error_of_a_constructor_is_named_without_its_text(self) -> None:
        with capture(app) as jobs, self.assertLogs("queen_broker"):
            remind.enqueue([], {"path": "secret"})
            jobs.run(raise_errors=False)
        self.assertIn("is not a valid Doc (FileNotFoundError)", jobs.enqueued[0].last_error)
        self.assertNotIn("secret", jobs.enqueued[0].last_error)
