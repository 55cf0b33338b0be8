"""Durations and times, in each form that the API takes."""
import math
import random
import re
from contextlib import suppress
from datetime import datetime, timedelta, timezone, tzinfo
from email.utils import parsedate_to_datetime
from numbers import Number
from typing import SupportsFloat

from .iso import parse_time

Duration = float | timedelta | str
"""Seconds, or text such as "30s". The units are ms, s, m, h and d."""
Time = datetime | str
"""With a time zone. Text is in ISO 8601."""
Backoff = tuple[Duration, Duration]
"""The first and the longest delay before a retry."""

MAX_DELAY = 90 * 24 * 3600
"""The longest delay that the broker accepts in an ack."""
MAX_WAIT = 90 * 24 * 3600
"""The longest delay of a job, and the default timeout of a wait."""
LONGEST_WAIT = 3660 * 24 * 3600
"""The longest time for which the broker suspends a job."""
_MAX_RETRIES = 1_000_000  # the broker's limit
_DURATION = re.compile(r"\s*(\d+(?:\.\d+)?) ?(ms|s|m|h|d)?\s*")
_HTTP_DATE = re.compile(r"""\s* ((mon|tues?|wed(nes)?|thu(rs)?|fri|sat(ur)?|sun)(day)?,?\s*)?
    (\d\d?[ -][a-z]+ | [a-z]+\ +\d\d?,?) ([ -]\d{2,4})? \ \d\d?:\d\d(:\d\d)?
    (\ (z|utc?|gmt|[aecmp][sd]t))? (\ ?[+-]\d\d:?\d\d)? (\ \d{4})? (\ \([^)]*\))? \s*""",
                        re.IGNORECASE | re.VERBOSE)
"""`parsedate_to_datetime` skips a word before a date, and any text after it."""
_UNIT_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}


def seconds(name: str, duration: Duration, limit: float = math.inf) -> float:
    if duration is True:
        raise TypeError(f"{name} must be a duration, not True")
    value = duration if isinstance(duration, (int, float)) else _to_seconds(name, duration)
    if not 0 <= value <= limit or value == math.inf:
        allowed = "a number of seconds" if limit == math.inf else f"from 0 to {limit}"
        raise ValueError(f"{name} must be {allowed}, not {duration}")
    return value


def _to_seconds(name: str, duration: object) -> float:
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if not isinstance(duration, str) and isinstance(duration, SupportsFloat):  # such as a Decimal
        return float(duration)
    if isinstance(duration, str) and (match := _DURATION.fullmatch(duration)):
        return float(match[1]) * _UNIT_MS[match[2] or "s"] / 1000
    raise (ValueError if isinstance(duration, str) else TypeError)(
        f'{name} must be seconds, a timedelta or text such as "5m", not {duration!r}')


def milliseconds(name: str, duration: Duration, limit: float = math.inf) -> int:
    return math.ceil(seconds(name, duration, limit) * 1000)


def limit(name: str, duration: Duration | None) -> float:
    """Like `seconds`, for a time limit. None means that there is none."""
    return math.inf if duration is None or duration == math.inf else seconds(name, duration)


def check_retries(retries: int | None, backoff: Backoff | None) -> None:
    if retries is not None and not (isinstance(retries, int) and 0 <= retries <= _MAX_RETRIES):
        raise ValueError(f"retries must be from 0 to {_MAX_RETRIES}, not {retries!r}")
    if backoff and (isinstance(backoff, (Number, timedelta, str)) or len(backoff) != 2):
        raise TypeError(f"backoff must be the first and the longest delay, not {backoff!r}")
    first, longest = (seconds("backoff", each, MAX_DELAY) for each in backoff or (0, 0))
    if first > longest:
        raise ValueError("the first delay of backoff must not exceed the longest")


def retry_delay(backoff: Backoff, failures: int) -> int:
    """In milliseconds, and shortened at random as the broker does."""
    first, longest = (seconds("backoff", each) for each in backoff)
    return math.ceil(min(first * 2.0 ** min(failures, 64), longest) * random.uniform(800, 1000))


def is_time(value: object) -> bool:
    """Tells a Time from a Duration."""
    return isinstance(value, datetime) or (isinstance(value, str) and value[4:5] == "-")


def to_time(name: str, time: Time) -> datetime:
    with suppress(ValueError):
        parsed = parse_time(time) if isinstance(time, str) else time
        if isinstance(parsed, datetime) and parsed.utcoffset() is not None:
            return parsed
    raise ValueError(f"{name} must be a datetime or ISO text with a time zone, not {time!r}")


def timestamp(name: str, time: Time) -> float:
    return to_time(name, time).timestamp()


def zone_name(zone: str | tzinfo | None) -> str | None:
    """Takes the zones of `zoneinfo` and pytz. The broker needs a name for daylight saving time."""
    if zone is None or isinstance(zone, str):
        return zone
    if zone == timezone.utc or getattr(zone, "key", None) or getattr(zone, "zone", None):
        return str(zone)
    raise ValueError(f'timezone must be a ZoneInfo or a name such as "Europe/Rome", not {zone!r}')


def retry_after(header: Duration | datetime | None) -> float | None:
    """Returns the seconds that a Retry-After header asks for, or None if it is not valid."""
    with suppress(ValueError):
        if isinstance(header, str) and _HTTP_DATE.fullmatch(header):
            header = parsedate_to_datetime(header)
        elif isinstance(header, str) and is_time(header):
            header = parse_time(header)
        if isinstance(header, datetime):
            due = header if header.tzinfo else header.replace(tzinfo=timezone.utc)
            return max((due - datetime.now(timezone.utc)).total_seconds(), 0)
        return None if header is None else seconds("Retry-After", header)
    return None
