"""The names under which a race stores more than its winner. TypeScript derives the same."""
import re
from collections.abc import Iterable
from hashlib import sha256

_LATE = "$late"
_RACE = "$race "
_MAX_DEPTH = 5  # so many labels fit the 255 bytes of a name


def label(race: str) -> str:
    """Returns a short form of the race's name, without `>`."""
    if re.fullmatch(r"[ -=?-~]{1,45}", text := str(race)):
        return text
    return sha256(text.encode(errors="replace")).hexdigest()[:16]


def late_record(race: str, times_forgotten: int) -> str:
    """Returns the name of the step that lists the late branches. `forget` makes it a new one."""
    return f"{_LATE}{times_forgotten or ''} {label(race)}"


def is_late_record(name: str) -> bool:
    return bool(re.match(rf"{re.escape(_LATE)}\d* ", name))


def to_parent(races: Iterable[str]) -> str:
    """Returns the `parent` of an owned join in these races, of which the outermost is first."""
    return _RACE + " > ".join([label(each) for each in races][:_MAX_DEPTH])


def labels_in(parent: str | None) -> list[str]:
    """Returns nothing if the `parent` is an enclosing step."""
    return parent.removeprefix(_RACE).split(" > ") if parent and parent.startswith(_RACE) else []
