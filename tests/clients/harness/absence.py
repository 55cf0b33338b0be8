"""Plays the events of waiting workflows, with a worker or while that stays away."""
import json
import uuid
from typing import Any, NamedTuple

from support.waiting import eventually

from .flows import Application, Flow
from .programs import HOUR, children, nap

Operation = dict[str, Any]


class History(NamedTuple):
    """The job waits before the first event.

    events: Each is `hour`, `signal NAME`, `send TOPIC` or `end CHILD`. The value of a signal or a
        message is its index in this list.
    """

    program: list[Operation]
    events: list[str]


def child(name: str, **options: object) -> Operation:
    """A list of one child, which the event `end NAME` cancels."""
    return children(name, 1, task="task", program=[nap()], options=options,
                    childOptions={0: {"jobId": f"@{name}"}})


def play(app: Application, histories: list[History], is_away: bool) -> list[object]:
    """Returns the result of each job. `app` must have its client, and no worker."""
    if app.captured:  # its jobs share one clock
        return [_Stage(app, [each]).play(is_away)[0] for each in histories]
    return _Stage(app, histories).play(is_away)


class _Stage:
    def __init__(self, app: Application, histories: list[History]) -> None:
        self._app, self._histories = app, histories
        self._prefixes = [uuid.uuid4().hex for _ in histories]
        self._flows = app.submit_all([json.loads(json.dumps(each.program).replace("@", prefix))
                                      for each, prefix in zip(histories, self._prefixes)])

    def play(self, is_away: bool) -> list[object]:
        worker = None if self._app.captured else self._app.work()
        self._let_rest()
        if worker and is_away:
            worker.stop()
        for index in range(max(len(each.events) for each in self._histories)):
            self._apply(index)
            if not is_away:
                self._let_rest()
        if worker and is_away:
            worker = self._app.work()
        results = [flow.result() for flow in self._flows]
        worker.stop() if worker else self._app.client.capture("clear")
        return results

    def _apply(self, index: int) -> None:
        ageing = []
        for history, flow, prefix in zip(self._histories, self._flows, self._prefixes):
            kind, _, name = "".join(history.events[index:index + 1]).partition(" ")
            if kind == "hour":
                ageing.append(flow)
            elif kind == "end":
                Flow(self._app, prefix + name).call("cancel")
            elif kind:  # a job that has a worker may have completed, and then rejects it
                flow.try_call(kind, name, index)
        if ageing:
            self._app.pass_time(HOUR, ageing)

    def _let_rest(self) -> None:
        """Waits until each job has finished, or is suspended without an event that ends a wait."""
        if self._app.captured:
            return self._app.run()
        eventually(lambda: self._app.broker.sql(f"""
            select count(*) from queen.jobs j join queen.queues q on q.id = j.queue_id
            where q.name = '{self._app.queue}' and j.outcome is null and (
                not exists (select from queen.log_timers t
                            where t.timer_key = j.timer_key and t.deliver_at > now())
                or exists (select from queen.job_steps s
                           where s.run_id = j.run_id and s.name = any (j.awaits) and s.kind = 'join'
                             and queen._join_time(s) is not null))""") == "0")
