"""Parses ISO 8601 alike in every Python. Python 3.10 reads only what `isoformat` writes."""
import re
from collections.abc import Callable
from datetime import date, datetime, time
from typing import TypeVar

T = TypeVar("T")

_DATE = re.compile(r"^(\d{4})(-?)(?:(\d\d)\2(\d\d)|W(\d\d)(?:\2(\d))?)")
# A time of day, or the offset that follows it.
_CLOCK = re.compile(
    r"(?:^|(?<=[+-]))(\d\d)(?:(:?)(\d\d)(?:\2(\d\d)(?:[.,](\d+))?)?)?(?: ?(?=[+-])|$)")


def parse_time(text: str) -> datetime:
    return _parse(datetime.fromisoformat, _full_time, text.replace("Z", "+00:00"))


def parse_date(text: str) -> date:
    return _parse(date.fromisoformat, _full_date, text)


def parse_time_of_day(text: str) -> time:
    return _parse(time.fromisoformat, lambda it: _full_clock(it.removeprefix("T")), text)


def _parse(parse: Callable[[str], T], in_full: Callable[[str], str], text: str) -> T:
    try:
        return parse(text)
    except ValueError:
        return parse(in_full(text))


def _full_time(text: str) -> str:
    text, start = _full_date(text), len("2000-01-01T")
    return text[:start] + _full_clock(text[start:])


def _full_date(text: str) -> str:
    def expand(match: re.Match[str]) -> str:
        year, _, month, day, week, weekday = match.groups()
        if week:
            return date.fromisocalendar(int(year), int(week), int(weekday or 1)).isoformat()
        return f"{year}-{month}-{day}"

    return _DATE.sub(expand, text)


def _full_clock(text: str) -> str:
    def expand(match: re.Match[str]) -> str:
        hours, _, minutes, seconds, fraction = match.groups("00")
        return f"{hours}:{minutes}:{seconds}.{fraction[:6]:0<6}"

    return _CLOCK.sub(expand, text.replace("Z", "+00:00"))
