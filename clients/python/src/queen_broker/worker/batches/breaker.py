"""Limits the harm when the calls of a batch handler keep failing. `Gate` applies the decisions.

A handler's *sink* is whatever it writes to, such as a database. A worker cannot tell an outage of
the sink from a run of bad jobs. It therefore halves and retries as always, which finds the good
jobs, and adds only two rules. The TypeScript library has the same ones.

- While calls keep failing, the handler gets at most half of the slots, so that other handlers can
  go on.
- While many jobs are failing, a job whose last retry fails is postponed, and does not become a dead
  letter. Such a job, and its call, are *spared*.
"""
import math
from collections.abc import Callable

from ..common.delivery import Delivery
from ..report.outcome import Outcome

# All constants are guesses, and times are in seconds.
_FEW = 5  # failed calls in a row, or failing jobs, that do not look like an outage
_MEMORY = 20  # after this time, one job fewer counts as failing
_PAUSE = 1  # between two spared calls; also how long calls must fail before slots are held back
_LONGEST_DELAY = 10  # of a postponed job
_MAX_SEEN = 10_000  # failing jobs that are remembered

Clock = Callable[[], float]
"""Returns the seconds on a monotonic clock."""


class _FailingJobs:
    """Counts the jobs that have failed alone in a call. Time and successes lower the count.

    The count falls by one every `_MEMORY` seconds. It is stored as the time at which it will reach
    0, so that it needs no timer.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._zero_at = 0.0
        self._seen: set[tuple[str, int]] = set()

    @property
    def count(self) -> float:
        return max(self._zero_at - self._clock(), 0) / _MEMORY

    def add(self, job: Delivery) -> None:
        """Counts a job, unless it has been counted before."""
        if (key := (job.partition_id, job.offset)) not in self._seen:
            if len(self._seen) >= _MAX_SEEN:
                self._seen.clear()
            self._seen.add(key)
            self._zero_at = max(self._zero_at, self._clock()) + _MEMORY

    def subtract(self, jobs: float) -> None:
        self._zero_at -= min(jobs, self.count) * _MEMORY


class Breaker:
    """Follows the calls of one handler, and decides which must wait and which are spared.

    Each `start_call` needs an `end_call`.
    """

    def __init__(self, drains: bool, clock: Clock, random: Callable[[], float]) -> None:
        """`drains` is the worker's option `drain`. `random` returns a number from 0 to 1."""
        self._drains = drains
        self._clock = clock
        self._random = random
        self._running = 0
        self._failed_in_a_row = 0
        self._failing_since = 0.0
        self._failing = _FailingJobs(clock)
        self._paused_until = 0.0
        """The time before which no further spared call starts, because one has just failed."""
        self._tested_partition: str | None = None
        """The id of the partition that serves as a test, in an ordered queue. There, a spared job
        blocks its partition, so no new job might ever show that the sink works. One job is
        therefore allowed to die. If the job behind it completes, the test is *passed*: the sink
        works, and the failing jobs are bad.
        """
        self._is_test_void = False
        """Whether a retry has completed since the test began. The failures then came from an
        outage, so a success in the tested partition does not show that the other jobs are bad.
        """

    def must_wait(self, jobs: list[Delivery], slots: int) -> bool:
        """Whether these jobs must be postponed without a call."""
        is_paused = self._clock() < self._paused_until
        # The pause holds back only the jobs that would be spared. Any other job may show that the
        # sink works again.
        return self._has_its_share(slots) or (is_paused and all(map(self._may_spare, heads(jobs))))

    def delay(self) -> float:
        """Returns the seconds for which to postpone a job. They grow while calls keep failing."""
        now = self._clock()
        longest = min(max(now - self._failing_since, _PAUSE), _LONGEST_DELAY)
        # The delay is random, from half of `longest` to all of it, so that the same bad job does
        # not always return first. A drain ends only after a second without jobs, which scattered
        # delays would prevent. There, all delays end together, at the next multiple of `longest`.
        return longest - now % longest if self._drains else longest * (1 + self._random()) / 2

    def start_call(self, jobs: list[Delivery]) -> bool:
        """Counts a call as running, and returns whether it is spared. Only a single job can be."""
        self._running += 1
        if len(jobs) > 1 or not self._may_spare(jobs[0]):
            return False
        if jobs[0]._settings.ordered and self._tested_partition is None:
            self._tested_partition = jobs[0].partition_id
            return False
        return True

    def end_call(self, jobs: list[Delivery], outcome: Outcome, is_spared: bool) -> None:
        """Records the outcome of a call.

        A permanent error and a postponement are ignored, because neither shows whether the sink
        works.
        """
        self._running -= 1
        if outcome["status"] == "completed":
            self._note_success(heads(jobs))
        elif outcome["status"] == "failed":
            self._note_failure(jobs, is_spared)

    def _has_its_share(self, slots: int) -> bool:
        """Whether calls keep failing, and the handler has all the slots that it then gets."""
        keeps_failing = (self._failed_in_a_row >= _FEW
                         and self._clock() - self._failing_since > _PAUSE)
        return keeps_failing and self._running >= max(slots // 2, 1)

    def _may_spare(self, job: Delivery) -> bool:
        """Whether the job is on its last retry while many jobs are failing.

        A job without retries is never spared.
        """
        return job.last_attempt and job.failures > 0 and self._failing.count > _FEW

    def _note_success(self, firsts: list[Delivery]) -> None:
        """Lowers the count of failing jobs after a call has completed. `firsts` are its `heads`."""
        self._failed_in_a_row = 0
        self._paused_until = 0
        # Only jobs that have never failed lower the count, because retries also complete in a sink
        # that is down part of the time.
        self._failing.subtract(sum(not job.failures for job in firsts))
        if self._tested_partition is not None:
            self._is_test_void |= any(job.failures for job in firsts)
            has_passed = any(job.partition_id == self._tested_partition for job in firsts)
            if has_passed and not self._is_test_void:
                self._failing.subtract(self._failing.count)  # no job is spared any more
        if self._failing.count < 1:
            self._tested_partition, self._is_test_void = None, False

    def _note_failure(self, jobs: list[Delivery], is_spared: bool) -> None:
        now = self._clock()
        if self._failed_in_a_row == 0:
            self._failing_since = now
        self._failed_in_a_row += 1
        # In a drain, the pause lasts until a call completes. The drain thus leaves spared jobs in
        # the queue, like other jobs that wait for a retry.
        if is_spared:
            self._paused_until = math.inf if self._drains else now + _PAUSE
        if len(jobs) == 1:
            self._failing.add(jobs[0])


def heads(jobs: list[Delivery]) -> list[Delivery]:
    """Returns the first job of each ordered partition or, without ordering, all jobs."""
    if not jobs[0]._settings.ordered:
        return jobs
    # A dictionary keeps the last value for a key, which in reverse order is the first job.
    return list({job.partition_id: job for job in reversed(jobs)}.values())
