"""Keeps track of the calls that one batch still needs.

A batch begins as one call with all its jobs. If that fails, `Endings` splits it into halves, and so
on until the bad job is alone. The calls of a batch run one at a time. `Batches` and `Suspects`
create plans, and the pool starts their calls.
"""
from collections.abc import Callable

from ...jobs.job import Handler
from ..common.delivery import Delivery, Sequence
from ..report.acks import Acks
from ..report.outcome import Outcome


class Plan:
    """One batch, from its first call to its last.

    The jobs of an ordered partition are adjacent in it, and are acknowledged in their order.
    """

    def __init__(
        self, handler: Handler, jobs: list[Delivery], tails: list[Sequence], acks: Acks
    ) -> None:
        self.handler = handler
        self.jobs = jobs
        """The jobs that the batch was collected with. A plan for suspects has only `parts`."""
        self.completed = 0
        """How many jobs of the batch have completed."""
        self.parts = [jobs] if jobs else []
        """The jobs of each call that has yet to start. The next call is at the end of the list."""
        self.tails = tails
        """The later jobs of the batch's ordered partitions, which run after the batch. There is one
        list for each partition, with its next job at the end.
        """
        self.is_isolated = False
        """Whether the jobs are suspected of a crash, so that the pool runs nothing else."""
        self._acks = acks

    def next_call(self, admit: Callable[[Delivery], Handler | Outcome]) -> list[Delivery]:
        """Removes the next part, and returns those of its jobs that may run.

        `admit` returns a job's handler, or an outcome if the job must not run. Such a job is
        acknowledged here, and the later jobs of its ordered partition are released.
        """
        jobs: list[Delivery] = []
        stopped: set[str] = set()
        for index, job in enumerate(part := self.parts.pop() if self.parts else []):
            if stopped and job.partition_id in stopped:
                self._acks.release([job])
            elif isinstance(outcome := admit(job), Handler):
                jobs.append(job)
            elif job._settings.ordered and jobs and jobs[-1].partition_id == job.partition_id:
                # This job's ack must follow those of the earlier jobs of its partition, so it and
                # the rest wait for the next call.
                self.parts.append(part[index:])
                break
            else:
                self._acks.add(job, outcome)
                stopped.update([job.partition_id] * job._settings.ordered)  # only if it is ordered
        self.release(stopped)
        return jobs

    def split(self, jobs: list[Delivery], size: int) -> None:
        """Schedules the jobs of a failed call again, in calls of `size`."""
        # The handler may have changed the payloads, so each job is read again as it arrived.
        jobs = [job.renewed() for job in jobs]
        self.parts += reversed([jobs[start:start + size] for start in range(0, len(jobs), size)])

    def release(self, partition_ids: set[str] | None = None) -> None:
        """Gives the jobs that are not running back to the broker, or those of some partitions."""
        def is_released(job: Delivery) -> bool:
            return partition_ids is None or job.partition_id in partition_ids

        if partition_ids == set():
            return
        # Both are stored in reverse, and the acks must go in the order of the jobs.
        for jobs in (*reversed(self.parts), *(tail[::-1] for tail in self.tails)):
            self._acks.release(filter(is_released, jobs))
        kept = ([job for job in part if not is_released(job)] for part in self.parts)
        self.parts = [part for part in kept if part]
        self.tails = [tail for tail in self.tails if not is_released(tail[0])]
