"""The calls in which the jobs of one batch run: one if it succeeds, and otherwise its halves."""
from collections.abc import Callable

from ...jobs.job import Handler
from ..common.delivery import Delivery, Sequence
from ..report.acks import Acks
from ..report.outcome import Outcome


class Plan:
    """The jobs of an ordered partition are adjacent, and are acknowledged in their order."""

    def __init__(
        self, handler: Handler, jobs: list[Delivery], tails: list[Sequence], acks: Acks
    ) -> None:
        self.handler = handler
        self.jobs = jobs
        self.completed = 0
        """How many of them have completed."""
        self.parts = [jobs] if jobs else []
        """Each is one call. The next is the last."""
        self.tails = tails
        """The further jobs of the batch's ordered partitions, which run after it."""
        self.is_isolated = False
        """Whether its jobs are suspected of a crash, so that the pool runs nothing else."""
        self.is_spared: bool | None = None
        """Whether a failure of its running call only postpones the job. The gate sets it."""
        self._acks = acks

    def next_call(self, admit: Callable[[Delivery], Handler | Outcome]) -> list[Delivery]:
        """Acknowledges the jobs of the next part that must not run, and returns the others."""
        jobs: list[Delivery] = []
        stopped: set[str] = set()
        for index, job in enumerate(part := self.parts.pop() if self.parts else []):
            if stopped and job.partition_id in stopped:
                self._acks.release([job])
            elif isinstance(outcome := admit(job), Handler):
                jobs.append(job)
            elif job._settings.ordered and jobs and jobs[-1].partition_id == job.partition_id:
                self.parts.append(part[index:])  # its nack must follow the acks before it
                break
            else:
                self._acks.add(job, outcome)
                stopped.update([job.partition_id] * job._settings.ordered)
        self.release(stopped)
        return jobs

    def split(self, jobs: list[Delivery], size: int) -> None:
        """Schedules the jobs of a failed call again, in calls of `size`."""
        jobs = [job.renewed() for job in jobs]
        self.parts += reversed([jobs[start:start + size] for start in range(0, len(jobs), size)])

    def release(self, partition_ids: set[str] | None = None) -> None:
        """Gives up the jobs that are not running, or those of some partitions."""
        def is_released(job: Delivery) -> bool:
            return partition_ids is None or job.partition_id in partition_ids

        if partition_ids == set():
            return
        for jobs in (*reversed(self.parts), *(tail[::-1] for tail in self.tails)):
            self._acks.release(filter(is_released, jobs))
        kept = ([job for job in part if not is_released(job)] for part in self.parts)
        self.parts = [part for part in kept if part]
        self.tails = [tail for tail in self.tails if not is_released(tail[0])]
