"""An id never drops the job of another task or key in silence, and a handle stays with its own."""
from typing import Any

from harness.output import OutputScenario
from harness.scenario import Scenario, only
from support.waiting import eventually


class ConflictScenario(Scenario):
    def setUp(self) -> None:
        super().setUp()
        task = {"queue": self.queue, "track": True}
        self.client = self.driver(tasks=[], declare={
            "charge": task, "ship": task, "bill": {**task, "aliases": ["charge"]}})

    def call(self, task: str, **options: str) -> dict[str, Any]:
        return {"task": task, "args": {"n": 0}, **options}


class Conflicts(ConflictScenario):
    def test_only_a_job_of_the_same_task_is_a_duplicate(self) -> None:
        for option in "id", "jobId":
            first, again, renamed, other, plain = (
                self.client.send([{**each, option: option}])[0] for each in [
                    *map(self.call, ["charge", "charge", "bill", "ship"]),
                    {"queue": self.queue, "payload": 1}])
            self.assertEqual([each.get("duplicate") for each in (first, again, renamed, plain)],
                             [False, True, True, True])
            self.assertEqual(other["error"], "IdConflictError")
            self.assertIn("a job of task charge has it", other["text"])

    def test_another_key_cannot_have_the_id_that_is_a_job_id_by_default(self) -> None:
        first, again, other, chosen = (
            self.client.send([self.call("charge", partition=key, **{option: "1"})])[0]
            for key, option in [("a", "id"), ("a", "id"), ("b", "id"), ("b", "jobId")])
        self.assertEqual([each.get("duplicate") for each in (first, again, chosen)],
                         [False, True, True])
        self.assertEqual(other["error"], "IdConflictError")
        self.assertIn("a job of the key a has it", other["text"])

    def test_a_conflict_does_not_fail_the_calls_beside_it(self) -> None:
        sent = self.client.send([self.call("charge", jobId="a"), self.call("ship", jobId="a"),
                                 self.call("ship", jobId="b")])
        self.assertEqual([each.get("error") for each in sent], [None, "IdConflictError", None])


class CapturedConflicts(Conflicts):
    settings = {"capture": True}


class Transactions(ConflictScenario):
    def test_a_conflict_leaves_a_dead_letter_and_an_alias_does_not(self) -> None:
        self.client.send([self.call("charge", jobId="a")])
        self.client.send([self.call("bill", jobId="a"), self.call("ship", jobId="a")],
                         database=self.broker.database, commit=True)
        dead = eventually(lambda: self.broker.dead_letters(self.queue))
        self.assertEqual([each["data"]["task"] for each in dead], ["ship"])


REUSE = {"python": """
    charge = app.task(queue=queue, name="charge", track=True)(lambda: "charged")
    ship = app.task(queue=queue, name="ship", track=True)(lambda: "shipped")

    async def outcome(call):
        try:
            return await call()
        except Exception as error:
            return type(error).__name__

    async def reuse():
        first = await charge.options(job_id="order").enqueue_async()
        await first.result_async()
        await charge.options(job_id="order").enqueue_async()
        own = await first.result_async()
        second = await ship.options(job_id="order", delay="1h").enqueue_async()
        calls = first.status_async, first.cancel_async, first.result_async
        errors = [await outcome(each) for each in calls]
        if (await second.status_async()).state == "scheduled":
            await second.retry_async()
        keyed = await charge.options(id="1", partition="a").enqueue_async()
        await keyed.result_async()
        await charge.options(id="1", partition="b").enqueue_async()
        errors.append(await outcome(keyed.result_async))
        emit("reused", values=[own, *errors, await second.result_async()])

    async def with_worker():
        async with app.running():
            await reuse()
""", "typescript": """
    const charge = app.task('charge', { queue, track: true }, () => 'charged');
    const ship = app.task('ship', { queue, track: true }, () => 'shipped');

    async function reuse() {
      const first = await charge.enqueue({}, { jobId: 'order' });
      await first.result();
      await charge.enqueue({}, { jobId: 'order' });
      const values = [await first.result()];
      const second = await ship.enqueue({}, { jobId: 'order', delayMs: '1h' });
      for (const method of ['status', 'cancel', 'result'])
        values.push(await first[method]().catch((error) => error.name));
      if ((await second.status()).state === 'scheduled') await second.retry();
      const keyed = await charge.enqueue({}, { id: '1', partition: 'a' });
      await keyed.result();
      await charge.enqueue({}, { id: '1', partition: 'b' });
      values.push(await keyed.result().catch((error) => error.name));
      emit('reused', { values: [...values, await second.result()] });
    }
"""}


class Programs(OutputScenario):
    def check_reuse(self, **starts: str) -> None:
        self.program(**{language: f"{REUSE[language]}    {start}"
                        for language, start in starts.items()})
        self.assertEqual(self.events.wait("reused")[0]["values"],
                         ["charged", *["JobNotFoundError"] * 4, "shipped"])

    def test_a_handle_does_not_follow_its_id_to_another_task_or_key(self) -> None:
        self.check_reuse(python="asyncio.run(with_worker())",
                         typescript="app.start(); await reuse();")

    def test_nor_does_it_in_the_test_mode(self) -> None:
        self.check_reuse(
            python="from queen_broker.testing import capture\n"
                   "    with capture(app): asyncio.run(reuse())",
            typescript="(await import('queen-broker/testing')).capture(app); await reuse();")

    @only("python")
    def test_enqueue_many_names_the_job_with_the_conflict(self) -> None:
        self.program(python="""
            from contextlib import nullcontext
            from queen_broker import PartialEnqueueError
            from queen_broker.testing import capture
            charge, ship = (app.task(queue=queue, name=name)(lambda: None) for name in "ab")
            for mode in nullcontext(), capture(app):
                with mode:
                    charge.options(job_id="1").enqueue()
                    try:
                        ship.enqueue_many([{}] * 3, job_ids=["0", "1", "2"])
                    except PartialEnqueueError as error:
                        emit("raised", stored=list(error.stored), text=repr(error.failed[1]))
        """)
        for each in self.events.wait("raised", 2):
            self.assertEqual(each["stored"], [0, 2])
            self.assertIn("IdConflictError", each["text"])
