"""Whatever happens, each accepted message is received once and in order, or stays listed.

A step writes each message to a ledger with its idempotency key. It may repeat after a kill, but
only with the same key. QUEEN_ENTITY_SEED chooses other gaps and faults.
"""
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

from harness.modules import ModuleScenario
from support.waiting import eventually

SEED = int(os.environ.get("QUEEN_ENTITY_SEED", 1))
ENTITIES, MESSAGES, IDLE = 50, 12, 0.4
# A message may kill its job once. A failure hook reports what a cancelled job has received.
TASKS = {"python": f"""
    from queen_broker import PermanentError, StepTimeoutError
    def apply(job, name, n, kills):
        if kills and not os.path.exists(mark := f"{{job.job_id}} {{n}}"):
            open(mark, "w").close()
            raise PermanentError("poison")
        emit("got", job=job.job_id, n=n, key=job.idempotency_key(name))

    @app.workflow(queue=queue)
    def entity():
        job = current_job()
        for turn in range(3):
            try:
                value = job.receive(f"event {{turn}}", "t", timeout={IDLE}).value
            except StepTimeoutError:
                return job.step("close", lambda: time.sleep(0.05))
            job.step(f"apply {{turn}}", lambda: apply(job, f"apply {{turn}}", *value))
        job.continue_with()

    @entity.on_failure
    def ended(job):
        for turn in range(3 * (job.state == "cancelled")):
            if taken := job.steps.get(f"event {{turn}}"):
                emit("got", job=job.job_id, n=taken[0], key=job.idempotency_key(f"apply {{turn}}"))
""", "typescript": f"""
    import {{ writeFileSync }} from 'node:fs';
    import {{ PermanentError, StepTimeoutError }} from 'queen-broker';
    function apply(job, name, [n, kills]) {{
      if (kills && !existsSync(`${{job.jobId}} ${{n}}`)) {{
        writeFileSync(`${{job.jobId}} ${{n}}`, '');
        throw new PermanentError('poison');
      }}
      emit('got', {{ job: job.jobId, n, key: job.idempotencyKey(name) }});
    }}
    const entity = app.workflow('entity', {{ queue }}, async (_, job) => {{
      for (let turn = 0; turn < 3; turn++) {{
        let value;
        try {{
          ({{ value }} = await job.receive(`event ${{turn}}`, 't', {{ timeoutMs: '{IDLE}s' }}));
        }} catch (error) {{
          if (!(error instanceof StepTimeoutError)) throw error;
          return job.step('close', () => sleep(50));
        }}
        await job.step(`apply ${{turn}}`, () => apply(job, `apply ${{turn}}`, value));
      }}
      return job.continueWith({{}});
    }});
    entity.onFailure((job) => {{
      for (let turn = 0; turn < 3 && job.state === 'cancelled'; turn++) {{
        const [n] = job.steps[`event ${{turn}}`] ?? [];
        const key = job.idempotencyKey(`apply ${{turn}}`);
        if (n !== undefined) emit('got', {{ job: job.jobId, n, key }});
      }}
    }});
"""}


class Chaos(ModuleScenario):
    def test_kills_deploys_resends_deaths_and_cancellations(self):
        draw, jobs = random.Random(SEED), [f"e{n}" for n in range(ENTITIES)]
        self.create_queue(retryLimit=50, maxDeliveries=0, retryDelay=0, leaseTime=2)
        worker = self.work(**TASKS)
        self.send(jobs[0], 0, False)
        self.events.wait("got")  # the worker has subscribed to the notices
        self.cancelled = set(jobs[::5])
        with ThreadPoolExecutor(ENTITIES) as pool:
            senders = [pool.submit(self.talk, job, random.Random(f"{SEED} {job}")) for job in jobs]
            for fault in draw.sample(["kill", "terminate"] * 2, 4):
                wanted = len(self.events.find("got")) + draw.randint(20, 80)
                eventually(lambda wanted=wanted: len(self.events.find("got")) >= wanted
                           or all(each.done() for each in senders))
                getattr(worker, fault)()
                worker = self.work(**TASKS)
                self.retry_dead()
            for each in senders:
                each.result()
        for job in jobs:
            eventually(lambda job=job: self.retry_dead() or self.is_accounted_for(job))
        for job in jobs:
            self.check(job)

    def talk(self, job, draw):
        for n in range(MESSAGES):
            time.sleep(draw.choice([0, 0.02, draw.uniform(0.8, 1.4) * IDLE]))
            self.send(job, n, draw.random() < 0.02)
            if draw.random() < 0.3:
                self.assertFalse(self.send(job, draw.randint(0, n), False)["stored"])
            if job in self.cancelled and draw.random() < 0.2:
                self.broker.call(self.job_path(job), method="DELETE")

    def send(self, job, n, kills):
        """A dead job has no second notice, so those that may be cancelled do not die."""
        value = [n, kills and job not in self.cancelled]
        return self.broker.call(self.job_path(job) + "/start/t", {
            "id": str(n), "value": value, "start": {"payload": {"task": "entity", "args": {}}}})

    def retry_dead(self):
        self.broker.call(self.job_path(), {"action": "retry", "state": "dead"})

    def unread(self, job):
        listing = self.broker.call(self.job_path(job) + "/steps?version=2&sagas=true")
        return [int(each["id"]) for each in listing["messages"]]

    def is_accounted_for(self, job):
        if self.broker.job(self.queue, job)["state"] not in ("completed", "cancelled"):
            return False
        listed = self.unread(job) if job in self.cancelled else []
        return len({*listed, *(each["n"] for each in self.events.find("got", job=job))}) == MESSAGES

    def check(self, job):
        receptions = dict.fromkeys(
            (each["n"], each["key"]) for each in self.events.find("got", job=job))
        self.assertEqual([n for n, _ in receptions] + self.unread(job), list(range(MESSAGES)),
                         f"{job}, seed {SEED}")
