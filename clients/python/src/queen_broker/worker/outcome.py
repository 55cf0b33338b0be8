"""The fields of an ack that say what happened to the job."""
import math
import traceback
from typing import Literal, TypedDict

from ..errors import PermanentError, Postpone

# Keeps a request of 1,000 failures below the broker's 16 MiB, even if every character is escaped.
_MAX_ERROR_LENGTH = 2000


class Outcome(TypedDict, total=False):
    status: Literal["completed", "failed", "dlq", "postponed"]
    error: str
    delayMs: int


COMPLETED: Outcome = {"status": "completed"}
RELEASED: Outcome = {"status": "postponed"}
"""The worker gives the job up, and another can take it at once."""


def outcome_of(error: BaseException) -> Outcome:
    if isinstance(error, Postpone):
        return {"status": "postponed", "delayMs": math.ceil(error.delay * 1000)}
    text = "".join(traceback.format_exception(error)).strip()
    if len(text) > _MAX_ERROR_LENGTH:
        # The end has the innermost frames, unless a long message fills it.
        summary = "".join(traceback.format_exception_only(type(error), error))
        half = _MAX_ERROR_LENGTH // 2
        text = text[-_MAX_ERROR_LENGTH:] if len(summary) < half else summary[:_MAX_ERROR_LENGTH]
    text = text.encode(errors="replace").decode()  # a lone surrogate is not valid UTF-8
    return {"status": "dlq" if isinstance(error, PermanentError) else "failed", "error": text}
