"""An application that calls what 0.5.0 added to the API."""
from datetime import timedelta

import queen_broker as queen

from checks import Read

app = queen.App()
app.queue("metrics", loss_expected=True)


@app.task(track=True)
def charge(total: int) -> int:
    return total


def assign(schedules: queen.Schedules) -> None:
    charge.schedules = schedules


async def search(queue: queen.Queue) -> None:
    Read[queen.Removal](queue.remove_matching(task="charge", unfinished=True),
                        await queue.remove_matching_async(task="charge", unfinished=True))


async def operate(group: queen.Group, to: str | None) -> None:
    Read[int](group.retry_failed(to=to), await group.retry_failed_async(to=to))
    Read[int](group.seek_partition("a", 1), group.seek_partition(partition=7, offset=1),
              await group.seek_partition_async("a", 1),
              await group.seek_partition_async(partition=7, offset=1))


async def work() -> None:
    app.work(gather=0)
    await app.work_async(gather="25ms")
    async with app.running(gather=timedelta(milliseconds=25)):
        pass
