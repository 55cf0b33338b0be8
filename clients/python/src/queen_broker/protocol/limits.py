"""The limits and weights that an application declares for a queue and for each of its keys."""
import re
from collections.abc import Mapping
from dataclasses import astuple, dataclass
from typing import Literal

from ..base.options import checked_constructor

_RATE = re.compile(r"[1-9]\d*/([1-9]\d*)?(ms|[smhd])")
_OF_QUEUE = ("maxRunning", "rate", "rateBurst", "rateWindow")
_OF_KEY = ("maxInFlight", "partitionRate", "partitionRateBurst", "partitionRateWindow")
_MAX_WEIGHT = 1000  # the broker's limit


@checked_constructor
@dataclass(frozen=True)
class Limit:
    """A limit that holds across all workers.

    running: How many jobs run at a time.
    rate: How many jobs start in a period, such as "100/m" or "5/10s". The units are ms, s, m, h
        and d.
    burst: How many may start together after a pause. The default is a fifth of a second's worth.
    window: With "sliding", no period has more than the rate's count, and all may start together.
    """

    running: int | None = None
    rate: str | None = None
    burst: int | None = None
    window: Literal["bucket", "sliding"] = "bucket"

    def __post_init__(self) -> None:
        for name, value in (("running", self.running), ("burst", self.burst)):
            if value is not None and not (type(value) is int and value > 0):
                raise ValueError(f"{name} must be a positive integer, not {value!r}")
        if self.rate is not None and not _RATE.fullmatch(str(self.rate)):
            raise ValueError(f'rate must look like "100/m" or "5/10s", not {self.rate!r}')
        if self.burst and not self.rate:
            raise ValueError("burst needs a rate")
        if self.window not in ("bucket", "sliding"):
            raise ValueError(f'window must be "bucket" or "sliding", not {self.window!r}')
        if self.window == "sliding" and (self.burst or not self.rate):
            raise ValueError("a sliding window needs a rate, and has no burst")


def to_options(limit: Limit | None, per_key: Limit | None) -> dict[str, object]:
    """Returns the broker's queue options, apart from those that have their default."""
    return {name: value for names, level in ((_OF_QUEUE, limit), (_OF_KEY, per_key)) if level
            for name, value in zip(names, astuple(level)) if value not in (None, "bucket")}


def check_weights(weights: Mapping[str, int]) -> dict[str, int]:
    """Returns a copy."""
    for key, weight in weights.items():
        if not (isinstance(key, str) and key):
            raise ValueError(f"a key of weights must be a string that is not empty, not {key!r}")
        if not (type(weight) is int and 1 <= weight <= _MAX_WEIGHT):
            raise ValueError(
                f"the weight of {key} must be an integer from 1 to {_MAX_WEIGHT}, not {weight!r}")
    return dict(weights)
