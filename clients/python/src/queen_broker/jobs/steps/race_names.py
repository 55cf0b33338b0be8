"""Builds and parses the names under which a race stores more than its winner.

A branch is *late* if, when another ends first, it holds something that would be lost: the result of
an owned child, or a signal or message that it has not used. The race then saves a step that lists
those branches; see `late`.

An `invoke` that owns its child stores the races around it as its `parent`, so that `owned` can find
the child after a deploy has removed that code.

These names are in saved histories, and the TypeScript library derives the same.
"""
import re
from collections.abc import Iterable
from hashlib import sha256

_LATE = "$late"
_RACE = "$race "
_MAX_DEPTH = 5  # the number of labels that fit into the 255 bytes of a name


def label(race: str) -> str:
    """Returns a form of a race's name that is short and has no `>`, which separates labels.

    A name of up to 45 printable ASCII characters is its own label. Any other is hashed.
    """
    # The class is printable ASCII, from the space to `~`, without the `>` between `=` and `?`.
    if re.fullmatch(r"[ -=?-~]{1,45}", text := str(race)):
        return text
    return sha256(text.encode(errors="replace")).hexdigest()[:16]


def late_record(race: str, times_forgotten: int) -> str:
    """Returns the name of the step that lists a race's late branches.

    An operator can retry a dead job with the race's name in `forget`. That deletes the saved
    winner, so that the race is decided again. The list of late branches is another step and stays,
    so its name includes `times_forgotten`, and the new race does not find the old list.
    """
    return f"{_LATE}{times_forgotten or ''} {label(race)}"


def is_late_record(name: str) -> bool:
    """Whether `late_record` has built this name, such as "$late pay" or "$late2 pay"."""
    return bool(re.match(rf"{re.escape(_LATE)}\d* ", name))


def to_parent(races: Iterable[str]) -> str:
    """Returns the `parent` to store for an owned `invoke` in these races, the outermost first.

    An example is "$race order > pay".
    """
    return _RACE + " > ".join([label(each) for each in races][:_MAX_DEPTH])


def labels_in(parent: str | None) -> list[str]:
    """Returns the labels in a `parent` from `to_parent`, or `[]` for the name of a step or None."""
    return parent.removeprefix(_RACE).split(" > ") if parent and parent.startswith(_RACE) else []
