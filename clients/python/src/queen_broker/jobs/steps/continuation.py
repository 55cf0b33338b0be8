"""Ends a run of a workflow, so that the broker starts the next one."""
import json
from collections.abc import Container
from typing import NoReturn

from ...base.arguments import to_stored
from ...errors import StepError, describe
from ...protocol.compat import too_old_for
from ...protocol.message import CONTINUE
from ..handler_options import HandlerOptions
from .job_protocol import StepJob
from .journal import Journal
from .replay import Replay
from .states import Halt

_MAX_PAYLOAD = 2**20  # the broker's limit


async def continue_with(
    job: StepJob, handler: HandlerOptions, journal: Journal, replay: Replay,
    reached: Container[str], args: dict[str, object],
) -> NoReturn:
    async def fail(text: str) -> NoReturn:
        """A handler that caught the error could complete, and so lose its state."""
        await replay.halt_at(CONTINUE, Halt("failed", StepError(text)))

    if not handler.is_workflow:
        raise StepError("only a workflow can continue; declare its task with app.workflow")
    if replay.enclosing() or replay.races():
        await fail("a workflow cannot continue inside a step or a race")
    if "entities" not in job._settings.features:
        await fail(too_old_for("continue_with"))
    try:
        handler.check_args(args)
        payload = json.loads(to_stored({**job.payload, "args": args}, _MAX_PAYLOAD))
    except Exception as error:
        await fail(f"the arguments of the next run are invalid: {describe(error)}")

    def to_halt() -> Halt:
        # The arguments cannot include what the job has made of a message that it has not replayed.
        unseen = journal.takes.unseen(reached)
        for name, entry in journal.unreached.items():
            if entry["kind"] == "message" and name not in unseen:
                return Halt("failed", StepError(
                    f"the job would continue without the message that {name} has received in an "
                    "earlier attempt; restore the code that reaches it, and retry the job"))
        return Halt("suspended", suspension=(CONTINUE, {"op": "continue", "value": payload}))

    await replay.end_run(to_halt)
