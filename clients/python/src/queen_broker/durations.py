"""Durations and times. Every duration of the API is a number of seconds or a timedelta."""
import math
import random
from datetime import datetime, timedelta

Duration = float | timedelta
Backoff = tuple[Duration, Duration]
"""The first and the longest delay before a retry."""

MAX_DELAY = 7 * 24 * 3600
"""The longest delay that the broker accepts in an ack."""
MAX_WAIT = 90 * 24 * 3600
"""The longest time for which the broker suspends a job."""
_MAX_RETRIES = 1_000_000  # the broker's limit


def seconds(name: str, duration: Duration, limit: float = math.inf) -> float:
    value = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if not 0 <= value <= limit or value == math.inf:
        allowed = "a number of seconds" if limit == math.inf else f"from 0 to {limit}"
        raise ValueError(f"{name} must be {allowed}, not {duration}")
    return value


def milliseconds(name: str, duration: Duration, limit: float = math.inf) -> int:
    return math.ceil(seconds(name, duration, limit) * 1000)


def limit(name: str, duration: Duration) -> float:
    """Like `seconds`, for a time limit, which may be infinite."""
    return math.inf if duration == math.inf else seconds(name, duration)


def check_retries(retries: int | None, backoff: Backoff | None) -> None:
    if retries is not None and not (isinstance(retries, int) and 0 <= retries <= _MAX_RETRIES):
        raise ValueError(f"retries must be from 0 to {_MAX_RETRIES}, not {retries!r}")
    first, longest = (seconds("backoff", each, MAX_DELAY) for each in backoff or (0, 0))
    if first > longest:
        raise ValueError("the first delay of backoff must not exceed the longest")


def retry_delay(backoff: Backoff, failures: int) -> int:
    """In milliseconds, and shortened at random as the broker does."""
    first, longest = (seconds("backoff", each) for each in backoff)
    return math.ceil(min(first * 2.0 ** min(failures, 64), longest) * random.uniform(800, 1000))


def timestamp(name: str, time: datetime) -> float:
    if not isinstance(time, datetime) or time.utcoffset() is None:
        raise ValueError(f"{name} must be a datetime with a time zone, not {time!r}")
    return time.timestamp()


def parse_time(text: str) -> datetime:
    return datetime.fromisoformat(text.replace("Z", "+00:00"))  # Python 3.10 does not know Z
