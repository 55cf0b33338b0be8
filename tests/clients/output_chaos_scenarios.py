"""Whatever happens to a job, a reader ends with the values of its last run.

Each run writes a random mark, and returns what it has written.
"""
import random

from harness.broker import KEY
from harness.output import OutputScenario
from support.seeds import SEED

# The size of a file counts the earlier runs.
TASKS = {"python": """
    async def run(name, counts):
        with open(f"runs of {name}", "a") as file:
            count = counts[min(file.tell(), len(counts) - 1)]
            file.write(".")
        values = [f"{name} {os.urandom(4).hex()}" for _ in range(abs(count))]
        for value in values:
            current_job().write(value)
            await asyncio.sleep(0.03)
        assert count >= 0
        return values

    @app.task(queue=queue, track=True)
    async def task(runs):
        return await run(current_job().job_id, runs[0])

    @app.workflow(queue=queue)
    async def flow(runs):
        job = current_job()
        def step(n):
            return job.step_async(str(n), lambda: run(f"{job.job_id}.{n}", runs[n]),
                                  retries=n, backoff=(0, 0))
        first = await step(0)
        await job.sleep_async("rest", 0.01)
        return sum(await asyncio.gather(step(1), step(2)), first)
""", "typescript": """
    import { appendFileSync, statSync } from 'node:fs';
    async function run(job, name, counts) {
      appendFileSync(`runs of ${name}`, '.');
      const count = counts[statSync(`runs of ${name}`).size - 1] ?? counts.at(-1);
      const values = Array.from({ length: Math.abs(count) }, () => `${name} ${Math.random()}`);
      for (const value of values) await sleep(30, job.write(value));
      if (count < 0) throw new Error('bad luck');
      return values;
    }
    app.task('task', { queue, track: true }, ({ runs }, job) => run(job, job.jobId, runs[0]));
    app.workflow('flow', { queue }, async ({ runs }, job) => {
      const step = (n) => job.step(`${n}`, () => run(job, `${job.jobId}.${n}`, runs[n]),
                                   { retries: n, backoffMs: [0, 0] });
      const first = await step(0);
      await job.sleep('rest', '10ms');
      return [first, ...await Promise.all([step(1), step(2)])].flat();
    });
"""}


def draw_runs(draw, most_failures):
    """How many values each run writes. It fails if that is negative, and the last repeats."""
    failures = [-draw.randint(1, 8) for _ in range(draw.randint(0, most_failures))]
    return [*failures, draw.choice([0, 12, 12]), draw.choice([0, 5])]


class Chaos(OutputScenario):
    def test_kills_retries_lost_leases_and_restarts(self):
        draw, jobs = random.Random(SEED), [f"j{n}" for n in range(60)]
        self.create_queue(retryLimit=50, maxDeliveries=0, retryDelay=0, leaseTime=2)
        for job in jobs:
            self.enqueue(draw.choice(["task", "flow"]), job,
                         runs=[draw_runs(draw, most) for most in (2, 1, 2)])
        broker = self.second_broker(KEY)
        self.follow(*jobs, via=broker)
        worker = self.work(via=broker, **TASKS)
        for fault in draw.sample(["kill", "lease", "restart"] * 2, 6):
            wanted = len(self.events.find("entry")) + draw.randint(20, 100)
            self.events.until(lambda wanted=wanted: len(self.events.find("entry")) >= wanted
                              or len(self.events.find("read")) == len(jobs))
            if fault == "kill":
                worker.kill()
                worker = self.work(via=broker, **TASKS)
            elif fault == "lease":
                self.end_leases()
            else:
                broker.kill()
                broker.start()
        for job in jobs:
            by_step = sorted(self.shown(job), key=lambda value: value.split()[0])
            self.assertEqual(by_step, self.finished(job)["result"], f"{job}, seed {SEED}")

    def end_leases(self):
        """The handlers go on writing, beside the next deliveries of their jobs."""
        rows = self.broker.sql(f"""
            select r.lease, j.partition_id, j."offset" from queen.queues q
            join queen.jobs j on j.queue_id = q.id,
            lateral (select ((queen._job_status(j)).run).*) r
            where q.name = '{self.queue}' and r.lease is not null""")
        for lease, partition, offset in (row.split("|") for row in rows.splitlines()):
            self.broker.call(f"lease/{lease}/messages", {"messages": [
                {"partitionId": partition, "offset": int(offset), "leaseMs": 0}]})
