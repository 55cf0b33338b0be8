"""Random programs have the same outcome in the test mode and with a broker."""
import json
import random
import sys
from bisect import insort
from collections import defaultdict

from harness.modules import COMMANDS, ModuleScenario
from support.seeds import SEED
from support.waiting import eventually

PROGRAMS, CALLS, HOURS = 8, 14, 3

# Each program has a queue for its task, and an ordered one for its consumer.
MODULE = {"python": """
    from queen_broker import Postpone
    from queen_broker.testing import capture
    programs, seen = json.load(open("programs.json")), set()

    def act(own, call):
        emit("ran", queue=own, name=call["name"], key=call["key"], hours=call["hours"])
        is_first = (own, call["name"]) not in seen
        seen.add((own, call["name"]))
        if is_first and call["does"] == "postpone":
            raise Postpone(0.05)
        if is_first and call["does"] == "fail":
            raise ValueError("once")
        if call["cancels"]:
            app.job(own, call["cancels"]).cancel()

    def declare(n):
        tasks, stream = f"{queue} {n}", f"{queue} {n} stream"
        app.consumer(stream, backoff=(0.01, 0.01))(lambda job: act(stream, job.payload))
        return app.task(queue=tasks, name=f"t{n}", track=True, backoff=(0.01, 0.01))(
            lambda call: act(tasks, call)), stream

    declared = [declare(n) for n in range(len(programs))]

    def enqueue_all():
        for (task, stream), calls in zip(declared, programs):
            for call in calls:
                options = {"id": call["id"], "partition": call["key"],
                           "delay": 3600 * call["hours"], "headers": {"h": "x" * call["headers"]}}
                payload = {**call, "padding": "x" * call["size"]}
                try:
                    receipt = (task.options(job_id=call["name"], **options).enqueue(payload)
                               if call["isTask"] else app.push(stream, payload, **options))
                    emit("sent", outcome="duplicate" if receipt.duplicate else "stored")
                except Exception as error:
                    emit("sent", outcome=f"rejected with {error.status}")

    if __name__ == "__main__":
        with capture(app) as jobs:
            enqueue_all()
            for _ in programs[0]:
                jobs.run()
        emit("done")
    else:
        app.on_start(enqueue_all)
""", "typescript": """
    import { readFileSync } from 'node:fs';
    import { Postpone } from 'queen-broker';
    import { capture } from 'queen-broker/testing';
    const programs = JSON.parse(readFileSync('programs.json')), seen = new Set();

    async function act(own, { name, key, hours, does, cancels }) {
      emit('ran', { queue: own, name, key, hours });
      const isFirst = !seen.has(own + name);
      seen.add(own + name);
      if (isFirst && does === 'postpone') throw new Postpone(50);
      if (isFirst && does === 'fail') throw new Error('once');
      if (cancels) await app.job(own, cancels).cancel();
    }

    const declared = programs.map((_, n) => {
      const [tasks, stream, backoffMs] = [`${queue} ${n}`, `${queue} ${n} stream`, [10, 10]];
      app.consumer(stream, { backoffMs }, (job) => act(stream, job.payload));
      return [app.task(`t${n}`, { queue: tasks, track: true, backoffMs },
                       (call) => act(tasks, call)), stream];
    });

    async function enqueueAll() {
      for (const [n, [task, stream]] of declared.entries()) {
        for (const call of programs[n]) {
          const options = { id: call.id, partition: call.key, delayMs: 3_600_000 * call.hours,
                            headers: { h: 'x'.repeat(call.headers) } };
          const payload = { ...call, padding: 'x'.repeat(call.size) };
          const sending = call.isTask ? task.enqueue(payload, { jobId: call.name, ...options })
                                      : app.push(stream, payload, options);
          const outcome = await sending.then(({ duplicate }) =>
            (duplicate ? 'duplicate' : 'stored'),
                                             ({ status }) => `rejected with ${status}`);
          emit('sent', { outcome });
        }
      }
    }

    if (import.meta.main) {
      using jobs = capture(app);
      await enqueueAll();
      for (const _ of programs[0]) await jobs.run();
      emit('done');
    } else {
      app.onStart(enqueueAll);
    }
"""}


def program(chance):
    calls = []
    for n in range(CALLS):
        is_task, hours = chance.random() < 0.5, chance.choice([0, 0, *range(HOURS)])
        flaw = chance.choice([None] * 12 + ["key", "headers", "size"])
        calls.append({
            "name": f"c{n}", "isTask": is_task, "hours": hours, "cancels": None, "flaw": flaw,
            "id": f"c{n}" if hours or is_task else f"shared {chance.randrange(6)}",
            "key": "k" * 300 if flaw == "key" else chance.choice("ab"),
            "headers": 70_000 if flaw == "headers" else 1, "size": 2**20 if flaw == "size" else 1,
            "does": chance.choice(["return", "return", "fail",
                                   "return" if is_task else "postpone"])})
    tasks = [each for each in calls if each["isTask"] and not each["flaw"]]
    for call in tasks:
        later = [each["name"] for each in tasks if each["hours"] > call["hours"]]
        call["cancels"] = chance.choice(later) if later and chance.random() < 0.3 else None
    return calls


def promised_order(runs):
    """A partition has an order. The jobs of a task have one only if their times differ."""
    found = defaultdict(list)
    for run in runs:
        if run["queue"].endswith("stream"):
            found[run["queue"], run["key"]].append(run["name"])
        else:
            found[run["queue"], "times"].append(run["hours"])
            insort(found[run["queue"], run["hours"]], run["name"])
    return dict(found)


class Parity(ModuleScenario):
    maxDiff = None

    def test_random_programs(self):
        chance = random.Random(SEED)
        programs = [program(chance) for _ in range(PROGRAMS)]
        (self.folder / "programs.json").write_text(json.dumps(programs))
        self.write(**MODULE)
        file = COMMANDS[self.language][-1]
        tested = self.spawn([sys.executable if self.language == "python" else "node", file])
        self.assertEqual(tested.wait(90), 0, self.log())
        [done] = self.events.wait("done")
        expected = self.events.find("ran", pid=done["pid"])

        worker = self.work(**MODULE)
        outcomes = [each["outcome"] for each in self.events.wait("sent", 2 * PROGRAMS * CALLS)]
        self.assertEqual(outcomes[PROGRAMS * CALLS:], outcomes[:PROGRAMS * CALLS])
        for hours in range(HOURS):
            due = sum(each["hours"] <= hours for each in expected)
            eventually(lambda: len(self.events.find("ran", pid=worker.pid)) >= due)
            eventually(lambda: self.broker.sql(
                "select count(*) from queen.log_timers "
                f"where starts_with(queue, '{self.queue}') and deliver_at < now()") == "0")
            self.broker.sql("update queen.log_timers set deliver_at = deliver_at "
                            f"- interval '1 hour' where starts_with(queue, '{self.queue}')")
            wake = {"queue": "wakes the timers", "payload": 1, "delayMs": 1}
            self.broker.call("push", {"items": [wake]})
        self.assertEqual(promised_order(self.events.find("ran", pid=worker.pid)),
                         promised_order(expected))
