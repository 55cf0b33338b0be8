"""The rules in which the steps of a workflow differ from those of a tracked task."""
from typing import NamedTuple


class Rules(NamedTuple):
    """docs/reference/workflows.md explains them. The TypeScript library has the same."""

    waits_in_steps: bool
    """A step's function may wait, and then runs again."""
    catches_halts: bool
    """A wait, a `Postpone` and a misuse reach the handler as errors that it can survive."""
    finishes_steps: bool
    """A running step finishes and is saved, also if the job must stop or the handler has ended."""
    keeps_failures: bool
    """A saved failure is final, and the handler gets a copy of its error from the first time on."""
    resumes: bool
    """A replay is no new attempt: it writes no progress, and each new step renews the retries."""


TASK = Rules(waits_in_steps=True, catches_halts=True, finishes_steps=False, keeps_failures=False,
             resumes=False)
WORKFLOW = Rules(waits_in_steps=False, catches_halts=False, finishes_steps=True,
                 keeps_failures=True, resumes=True)
