"""The rules in which the steps of a workflow differ from those of a tracked task.

The other files test one of these flags, so that each test says which difference it is about.
docs/reference/workflows.md explains the rules, and the TypeScript library has the same.
"""
from typing import NamedTuple


class Rules(NamedTuple):
    """How steps behave for one kind of handler. `TASK` and `WORKFLOW` are the only two values."""

    waits_in_steps: bool
    """Whether a step's function may wait. The job then suspends, and the function runs again."""
    catches_halts: bool
    """Whether the handler can catch the exception that ends its attempt early: that of a wait, of a
    `Postpone`, of a misuse or of a failed save.
    """
    finishes_steps: bool
    """Whether a running step finishes and is saved if the job must stop or the handler ends."""
    keeps_failures: bool
    """Whether a saved failure is final. The handler then gets a copy of a step's error even the
    first time, so that every attempt sees the same.
    """
    resumes: bool
    """Whether a replay continues the job, instead of counting as a new try. It then writes no
    progress while it replays, and each newly saved step renews the job's retries.
    """


TASK = Rules(waits_in_steps=True, catches_halts=True, finishes_steps=False, keeps_failures=False,
             resumes=False)
WORKFLOW = Rules(waits_in_steps=False, catches_halts=False, finishes_steps=True,
                 keeps_failures=True, resumes=True)
