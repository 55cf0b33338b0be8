"""The broker's rules for the times of a schedule. A scenario compares the two."""
import re
from functools import cache
from typing import Any, NamedTuple
from zoneinfo import available_timezones


class _Field(NamedTuple):
    label: str
    least: int
    most: int
    names: str = ""


_DAY = _Field("day of month", 1, 31)
_MONTH = _Field("month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec")
_WEEKDAY = _Field("day of week", 0, 7, "sun mon tue wed thu fri sat")
_FIELDS = (_Field("minute", 0, 59), _Field("hour", 0, 23), _DAY, _MONTH, _WEEKDAY)
_NICKNAMES = ("@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly")
_MONTH_LENGTHS = (31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31)
_ITEM = re.compile(r"(?:\*|(\w+)(?:-(\w+))?)(?:/(\d+))?", re.ASCII)
_ZONE = re.compile(r"UTC|Etc/GMT(-1[34]|[+-](1[0-2]|[0-9]))|[A-Za-z]+(/[A-Za-z_-]+){1,2}")


def recurrence_error(timer: Any) -> str | None:
    """Returns why every broker would reject the timer. The longest interval is a setting."""
    if "cron" in timer:
        return _cron_error(timer["cron"]) or _zone_error(timer.get("timezone", "UTC"))
    if timer["everyMs"] < 1000:
        return "everyMs must be a whole number of at least 1000"
    return "timezone requires cron" if "timezone" in timer else None


def _cron_error(cron: str) -> str | None:
    if len(cron.encode()) > 512:
        return "cron must not exceed 512 bytes"
    if (text := cron.strip().lower()) in _NICKNAMES:
        return None
    if len(parts := re.split(r"[ \t]+", text)) != len(_FIELDS):
        return "cron must have five fields: minute, hour, day of month, month and day of week"
    words = {field: "*" if word == "?" and field in (_DAY, _WEEKDAY) else word
             for field, word in zip(_FIELDS, parts)}
    values: dict[_Field, list[int]] = {field: [] for field in _FIELDS}
    for field, word in words.items():
        for item in word.split(","):
            if not (matched := _values(field, item)):
                return (f"cron: '{item}' is not a valid {field.label}; use *, values from "
                        f"{field.least} to {field.most}, ascending ranges and steps")
            values[field] += matched
    is_either_day = not words[_DAY].startswith("*") and not words[_WEEKDAY].startswith("*")
    has_date = any(min(values[_DAY]) <= _MONTH_LENGTHS[month - 1] for month in values[_MONTH])
    return None if has_date or is_either_day else "cron matches no date"


def _values(field: _Field, item: str) -> list[int]:
    """Reads `*`, `a` or `a-b`, each with an optional `/step`. An invalid item has no values."""
    if field is _DAY and item == "l":  # every month has a last day
        return [0]
    if not (match := _ITEM.fullmatch(item)):
        return []
    start, end, stride = match.groups()
    first = _value(field, start) if start else field.least
    last = _value(field, end) if end else field.most if stride or not start else first
    if field is _WEEKDAY and first and last == 0:  # as in fri-sun
        last = 7
    step = int(stride or 1)
    if first is None or last is None or not 1 <= step <= field.most - field.least + 1:
        return []
    return list(range(first, last + 1, step))


def _value(field: _Field, text: str) -> int | None:
    if text in (names := field.names.split()):
        return field.least + names.index(text)
    return int(text) if text.isdigit() and field.least <= int(text) <= field.most else None


def _zone_error(zone: str) -> str | None:
    if not _ZONE.fullmatch(zone):
        return "timezone must be UTC or an IANA name such as Europe/Rome"
    if zone != "UTC" and _known_zones() and zone.lower() not in _known_zones():
        return f'time zone "{zone}" not recognized'
    return None


@cache
def _known_zones() -> set[str]:
    """Empty if this machine lacks the zones or their older names, which a broker may know."""
    zones = {name.lower() for name in available_timezones()}
    return zones if "us/eastern" in zones else set()
