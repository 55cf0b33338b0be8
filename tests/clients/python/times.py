"""The forms of ISO 8601 that every supported Python must accept."""
import unittest
from datetime import date, datetime, time, timedelta, timezone

from queen_broker import App, Throttled
from queen_broker.base.durations import to_time
from queen_broker.testing import capture

ROME = timezone(timedelta(hours=1))


class Times(unittest.TestCase):
    def test_offsets_and_fractions(self) -> None:
        for text, microsecond in {
            "2030-01-02T09:00:00+0100": 0, "2030-01-02 09:00+01": 0, "2030-01-02T06:30-0130": 0,
            "2030-01-02 09:00:00 +0100": 0, "20300102T080000Z": 0, "2030-W01-3T08Z": 0,
            "2030-01-02T08:00:00.5Z": 500_000, "2030-01-02T09:00:00,25+0100": 250_000,
            "2030-01-02T08:00:00.123456789Z": 123_456,
        }.items():
            self.assertEqual(to_time("at", text), datetime(2030, 1, 2, 9, 0, 0, microsecond, ROME))

    def test_invalid_times(self) -> None:
        for text in ("", "2030-01-02T09:00:00.5", "2030-13-02T09:00+0100", "2030-01-02T09:00+1"):
            self.assertRaises(ValueError, to_time, "at", text)

    def test_retry_after(self) -> None:
        for header in ("2015-01-02T09:00:00.5+0100", "Sun Nov  6 08:49:37 1994"):
            self.assertEqual(Throttled.from_retry_after(header).delay, 1)

    def test_arguments_from_another_language(self) -> None:
        app, received = App("http://127.0.0.1:1"), []

        @app.task
        def meet(at: datetime, day: date, clock: time) -> None:
            received.extend([at, day, clock])

        with capture(app) as jobs:
            app.push("default", {"task": "meet", "args": {
                "at": "2030-01-02T09:00+0100", "day": "20300102", "clock": "09:00:00.5Z"}})
            jobs.run()
        self.assertEqual(received, [datetime(2030, 1, 2, 9, tzinfo=ROME), date(2030, 1, 2),
                                    time(9, 0, 0, 500_000, timezone.utc)])
