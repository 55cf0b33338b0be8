"""Whatever happens, each accepted message is received once and in order, or stays listed.

A step writes each message to a ledger with its idempotency key. It may repeat after a kill, but
only with the same key.
"""
import random
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from string import Template

from harness.modules import ModuleScenario
from harness.scenario import PREVIOUS
from support.seeds import SEED
from support.waiting import eventually

ENTITIES, MESSAGES, IDLE, LEASE = 50, 12, 0.4, 2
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

    @entity.on_failure(compensates=False)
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
    }}, {{ compensates: false }});
"""}
# A cart receives three messages in a run, and a chat one. Only a chat's receive can be renamed,
# because new code must reach each receive whose message a run has handled.
CHANGING_TASKS = {"python": """
    @app.workflow(queue=queue)
    def entity(kind, run):
        job = current_job()
        def note(event, name, **fields):
            key = job.idempotency_key(name)
            job.step(name, lambda: emit(event, job=job.job_id, run=run, key=key, **fields))

        note("opened", f"open {run}")
        for turn, name in enumerate([$receive] if kind == "chat" else ["0", "1", "2"]):
            note("got", f"apply {turn}", n=job.receive(name, $topics).value)
            for nap in $naps:
                job.sleep(f"{nap} {turn}", 0.01)
        job.continue_with(kind=kind, run=run + 1)
""", "typescript": """
    app.workflow('entity', { queue }, async ({ kind, run }, job) => {
      const note = (event, name, fields) => job.step(name, () =>
        emit(event, { job: job.jobId, run, key: job.idempotencyKey(name), ...fields }));
      await note('opened', 'open ' + run);
      for (const [turn, name] of (kind === 'chat' ? [$receive] : ['0', '1', '2']).entries()) {
        await note('got', 'apply ' + turn, { n: (await job.receive(name, $topics)).value });
        for (const nap of $naps) await job.sleep(nap + ' ' + turn, '10ms');
      }
      return job.continueWith({ kind, run: run + 1 });
    });
"""}


class Chaos(ModuleScenario):
    def test_kills_deploys_resends_deaths_and_cancellations(self):
        draw, jobs = random.Random(SEED), [f"e{n}" for n in range(ENTITIES)]
        self.create_queue(retryLimit=50, maxDeliveries=0, retryDelay=0, leaseTime=LEASE)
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
        listing = self.broker.steps(self.queue, job)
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


class ChangingCode(ModuleScenario):
    """Senders use a topic only while all workers receive it. No deploy removes the topic `t`."""

    def setUp(self):
        super().setUp()
        self.create_queue(retryLimit=50, maxDeliveries=0, retryDelay=0, leaseTime=LEASE)
        self.draw = random.Random(SEED)
        self.code = {"topics": ["t", "renamed", "removed"], "receive": "next", "naps": []}
        self.sent = {f"{kind}{n}": [] for kind in ("cart", "chat") for n in range(5)}
        """The topics of each entity's messages."""
        self.workers, self.release_of = [], {}

    def test_deploys_and_pauses(self):
        self.releases = [None]
        self.go_through([self.pause, self.pause])

    def test_deploys_with_workers_of_the_previous_release_beside_the_current_ones(self):
        self.releases = [PREVIOUS, None]
        self.go_through([])
        receivers = {self.release_of[each["pid"]] for each in self.events.find("got")}
        self.assertEqual(receivers, set(self.releases))

    def go_through(self, faults):
        self.start_workers()
        self.catch_up()
        topics = [("add", "added"), ("rename", "renamed"), ("remove", "removed")]
        changes = [lambda change=change, naps=naps: self.change_code(*change, naps)
                   for change, naps in zip(self.draw.sample(topics, 3), (["a"], ["b"], []))]
        for fault in [*faults, self.rename_receive]:
            changes.insert(self.draw.randint(0, len(changes)), fault)
        for change in changes:
            change()
            self.send_some()
            self.catch_up()
        for job in self.sent:
            self.check(job)

    def change_code(self, change, topic, naps):
        """Some entities are in the middle of a run, and the others wait with the old topics."""
        self.send_some(self.draw.sample(list(self.sent), len(self.sent) // 2))
        if change != "add":
            self.code["topics"].remove(topic)
        if change != "remove":
            self.code["topics"].append(f"{topic}2")
        self.code["naps"] = naps
        self.deploy()

    def rename_receive(self):
        """A message that a receive has taken belongs to its name, so the chats must be waiting."""
        for job in filter(lambda job: job.startswith("chat"), self.sent):
            eventually(lambda job=job: self.broker.job(self.queue, job)["waitsFor"] == "next")
        self.code["receive"] = "following"
        self.deploy()

    def pause(self):
        """Another worker takes over the jobs that the paused worker's open pop has received."""
        paused = list(self.workers)
        for worker in paused:
            worker.send_signal(signal.SIGSTOP)
        self.send_some()
        self.start_workers()
        time.sleep(LEASE)
        for _ in range(4):  # so that each entity continues
            self.catch_up()
        for worker in paused:
            worker.send_signal(signal.SIGCONT)

    def deploy(self):
        for worker in self.workers:
            self.draw.choice([worker.kill, worker.terminate])()
        while self.workers:
            self.workers.pop().wait()
        self.start_workers()

    def start_workers(self):
        code = {name: repr(value) for name, value in self.code.items()}
        sources = {self.language: Template(CHANGING_TASKS[self.language]).substitute(code)}
        for release in self.releases:
            worker = self.work_with_release(release, **sources) if release else self.work(**sources)
            self.workers.append(worker)
            self.release_of[worker.pid] = release
        # Otherwise the worker that starts faster could do all the work.
        started = {each.pid for each in self.workers[-len(self.releases):]}
        eventually(lambda: started <= {each["pid"] for each in self.broker.call(
            f"workers?queue={self.escaped_queue}")["workers"]})

    def send_some(self, jobs=None):
        for job in jobs or self.sent:
            for _ in range(self.draw.randint(1, 3)):
                self.send(job, self.draw.choice(self.code["topics"]))

    def send(self, job, topic):
        start = {"payload": {"task": "entity", "args": {"kind": job[:4], "run": 0}}}
        self.broker.call(f"{self.job_path(job)}/start/{topic}",
                         {"value": len(self.sent[job]), "start": start})
        self.sent[job].append(topic)

    def catch_up(self):
        """Sends each entity another message, and waits until it has been received."""
        for job in self.sent:
            self.send(job, "t")
        for job, topics in self.sent.items():
            self.events.wait("got", job=job, n=len(topics) - 1)

    def check(self, job):
        label = f"{job}, seed {SEED}, topics {self.sent[job]}"
        listing = self.broker.steps(self.queue, job)
        stranded = [each["value"] for each in listing["messages"]
                    if each["topic"] not in self.code["topics"]]
        receptions = dict.fromkeys(
            (each["n"], each["key"]) for each in self.events.find("got", job=job))
        self.assertEqual([n for n, _ in receptions],
                         [n for n in range(len(self.sent[job])) if n not in stranded], label)
        openings = dict.fromkeys(
            (each["run"], each["key"]) for each in self.events.find("opened", job=job))
        self.assertEqual([run for run, _ in openings], list(range(len(openings))), label)
