"""The limits that an application declares for a queue and for each of its keys."""
import re
from dataclasses import astuple, dataclass

_RATE = re.compile(r"[1-9]\d*/([1-9]\d*)?[smhd]")
_OF_QUEUE = ("maxRunning", "rate", "rateBurst")
_OF_KEY = ("maxInFlight", "partitionRate", "partitionRateBurst")


@dataclass(frozen=True)
class Limit:
    """A limit that holds across all workers.

    running: How many jobs run at a time.
    rate: How many jobs start in a period, such as "100/m" or "5/10s". The units are s, m, h and d.
    burst: How many may start together after a pause. The default is a fifth of a second's worth.
    """

    running: int | None = None
    rate: str | None = None
    burst: int | None = None

    def __post_init__(self) -> None:
        for name, value in (("running", self.running), ("burst", self.burst)):
            if value is not None and not (type(value) is int and value > 0):
                raise ValueError(f"{name} must be a positive integer, not {value!r}")
        if self.rate is not None and not _RATE.fullmatch(str(self.rate)):
            raise ValueError(f'rate must look like "100/m" or "5/10s", not {self.rate!r}')
        if self.burst and not self.rate:
            raise ValueError("burst needs a rate")


def to_options(limit: Limit | None, per_key: Limit | None) -> dict[str, object]:
    """Returns the broker's queue options."""
    return {name: value for names, level in ((_OF_QUEUE, limit), (_OF_KEY, per_key)) if level
            for name, value in zip(names, astuple(level)) if value is not None}
