"""The record that a completed job stores in place of a result that it has lost."""
from typing import Any

from ..base.arguments import to_json
from ..errors import LostResultError, describe

_LOST = "$lostResult"
_MAX_REASON = 500  # characters


def lost_result(error: Exception) -> str:
    reason = describe(error)[:_MAX_REASON]
    return to_json({_LOST: reason.encode(errors="replace").decode()})


def read_result(job_id: str, stored: Any) -> Any:
    """Returns a stored result, or raises LostResultError."""
    if isinstance(stored, dict) and stored.keys() == {_LOST}:
        raise LostResultError(
            f"job {job_id} has completed, but its result could not be stored: {stored[_LOST]}")
    return stored
