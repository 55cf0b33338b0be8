"""Implements `Job.continue_with`, which restarts a workflow with new arguments and no steps.

The part of a job between two such restarts is a *run*. This file validates the call and builds the
request that ends the run. `Replay` decides when it ends, and the broker starts the next one.
"""
import json
from collections.abc import Container
from typing import NoReturn

from ...base.arguments import to_stored
from ...errors import StepError, describe
from ...protocol.message import CONTINUE
from ..handler_options import HandlerOptions
from .job_protocol import StepJob
from .journal import Journal
from .replay import Replay
from .states import Halt

_MAX_PAYLOAD = 2**20  # bytes; the broker's limit


async def continue_with(
    job: StepJob, handler: HandlerOptions, journal: Journal, replay: Replay,
    reached: Container[str], args: dict[str, object],
) -> NoReturn:
    """Ends the run, or fails the attempt if the call is invalid. `reached` has the names of the
    operations that the handler has called in this attempt.
    """
    async def fail(text: str) -> NoReturn:
        """Halts the attempt with an error that the handler cannot catch. A handler that caught it
        could complete, and so lose the state that it meant to pass on.
        """
        await replay.halt_at(CONTINUE, Halt("failed", StepError(text)))

    if not handler.is_workflow:
        raise StepError("only a workflow can continue; declare its task with app.workflow")
    if replay.enclosing() or replay.races():
        await fail("a workflow cannot continue inside a step or a race")
    try:
        handler.check_args(args)
        payload = json.loads(to_stored({**job.payload, "args": args}, _MAX_PAYLOAD))
    except Exception as error:
        await fail(f"the arguments of the next generation are invalid: {describe(error)}")

    def to_halt() -> Halt:
        """Returns how the attempt ends. `Replay` calls it once all other steps have finished."""
        # A deploy may shorten a loop, so that this attempt does not reach a saved receive. If no
        # attempt has seen its message, that becomes unread again for the next run. A message that
        # was handled must not, or it would be handled twice. But the new arguments lack its effect,
        # so the job fails.
        unseen = journal.takes.unseen(reached)
        for name, entry in journal.unreached.items():
            if entry["kind"] == "message" and name not in unseen:
                return Halt("failed", StepError(
                    f"the job would continue without the message that {name} has received in an "
                    "earlier attempt; restore the code that reaches it, and retry the job"))
        # Like a suspension, this request takes the place of the job's ack.
        return Halt("suspended", suspension=(CONTINUE, {"op": "continue", "value": payload}))

    await replay.end_run(to_halt)
