"""Counting and listing a queue's jobs, removing the waiting ones, and jobs that are still on their way."""
import json
import uuid

from harness import HOUR, Case, Queue, column, fence, shared_broker, unique
from support.waiting import eventually


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def remove_waiting(queue: Queue) -> int:
    return broker.post(queue.path + "/remove-waiting")["removed"]


class Backlog(Case):
    def test_each_state_is_counted_and_only_jobs_that_never_started_are_removed(self) -> None:
        queue = Queue(broker)
        broker.ack(queue.start("completed"))
        broker.ack(queue.start(None), "dlq")
        broker.ack(queue.start("backs off"), "failed", delayMs=HOUR)
        broker.ack(queue.start("postponed"), "postponed", delayMs=HOUR)
        for job in "suspended", "woken":
            broker.wait(queue.start(job), "go")
        running, due = queue.start("running"), queue.start("due")
        broker.ack(due, "failed", delayMs=0)
        queue.push("waiting")
        queue.signal("go", job="woken")
        queue.await_state("waiting", "woken")
        for fields in {}, {"priority": 3}, {"partition": "other"}, {"delayMs": HOUR}:
            queue.push(None, **fields)
        queue.push("cancelled")
        queue.cancel("cancelled")
        others = dict(running=1, retrying=2, scheduled=1, suspended=1, dead=1, completed=1, cancelled=1)
        self.assert_has(broker.get(queue.path + "/counts"), **others, waiting=8, ready=6, removed=0)
        self.assertEqual(remove_waiting(queue), 4)
        self.assert_has(broker.get(queue.path + "/counts"), **others, waiting=4, ready=2, removed=1)
        self.assertCountEqual(column([queue.take(), queue.take()], "jobId"), ["due", "woken"])
        self.assertTrue(broker.ack(running)["success"])
        self.assertEqual(queue.start("waiting")["jobId"], "waiting")

    def test_a_removal_takes_several_steps_in_either_ordering(self) -> None:
        for ordering in "none", "partition":
            queue = Queue(broker, ordering=ordering, ackMode="individual")
            running = queue.start()
            for _ in range(3):
                broker.push(queue.name, 2000)
            broker.post("/push", items=[queue.item(None, partition=str(n)) for n in range(120)])
            self.assertEqual(remove_waiting(queue), 6120)
            broker.ack(running)
            self.assertEqual((queue.state(), queue.start("next")["jobId"], queue.pending()), ("completed", "next", 0))

    def test_a_parent_learns_that_its_child_was_removed(self) -> None:
        parents, children = Queue(broker), Queue(broker)
        parent = parents.start()
        broker.post("/steps/children", **fence(parent), name="all", items=[children.item()], last=True)
        self.assertEqual(remove_waiting(children), 1)
        eventually(lambda: parents.job()["children"]["removed"] == 1)

    def test_rejected_removals(self) -> None:
        for caller, queue, status in [
                (broker, Queue(broker, ordering="partition"), 409), (broker, Queue(broker, unique()), 404),
                (broker.using("produce-consume"), Queue(broker), 403)]:
            self.assertEqual(caller.status("POST", queue.path + "/remove-waiting"), status)


def all_jobs(queue: Queue, **query: object) -> list[dict]:
    jobs, after = [], ""
    while after is not None:
        page = broker.get(f"/jobs/{queue.name}", all="true", after=after, **query)
        jobs, after = jobs + page["jobs"], page["next"]
    return jobs


class AllJobs(Case):
    def test_each_job_is_listed_once_with_its_state_and_payload(self) -> None:
        queue, expected = Queue(broker), []
        for state, status in [("completed", "completed"), ("dead", "dlq"), ("retrying", "failed"), ("running", None),
                              ("scheduled", None), ("waiting", None)]:
            for job, task in (state, "tracked"), (None, "plain"):
                queue.push(job, payload=[state], taskName=task, **({"delayMs": HOUR} if state == "scheduled" else {}))
                if status:
                    broker.ack(queue.take(), status, error="no", **({"delayMs": HOUR} if status == "failed" else {}))
                elif state == "running":
                    queue.take()
                if job or state != "completed":
                    expected.insert(0, dict(state=state, jobId=job, taskName=task, data=[state]))
        for filters in [{}, {"taskName": "plain"}, {"taskName": "tracked"}, {"taskName": ""},
                        *({"state": state} for state in set(column(expected, "state")))]:
            for limit in 1, 100:
                self.assertEqual(
                    [{name: job[name] for name in expected[0]} for job in all_jobs(queue, limit=limit, **filters)],
                    [job for job in expected if filters.items() <= job.items()], filters)
        for job in all_jobs(queue, state="retrying") + all_jobs(queue, state="dead"):
            self.assert_has(job, attempts=1, lastError="no", partition="Default")

    def test_pages_neither_skip_nor_repeat_jobs_of_the_same_time(self) -> None:
        queue = Queue(broker)
        broker.post("/push", items=[queue.item(None if n % 7 else str(n), payload=n, partition=str(min(n // 9, 30)))
                                    for n in range(1500)])
        broker.post("/push", items=[queue.item(None, payload=n, delayMs=HOUR) for n in range(1500, 1700)])
        for limit in 150, 1000:
            self.assertEqual(sorted(column(all_jobs(queue, limit=limit), "data")), list(range(1700)))

    def test_a_cumulative_batch_and_a_debounced_call(self) -> None:
        queue = Queue(broker, ordering="partition")
        broker.ack(queue.start(None))
        queue.start(None, payload="running")
        queue.push(None, payload="waiting")
        for state in "running", "waiting":
            self.assertEqual(column(all_jobs(queue, state=state), "data"), [state])
        queue = Queue(broker)
        queue.push(None, delayMs=HOUR, debounceKey="k")
        self.assertEqual(column(all_jobs(queue), "state"), ["scheduled"])
        queue.make_timers_due()
        queue.take()
        self.assertEqual(column(all_jobs(queue), "state"), ["running"])

    def test_large_payloads_shorten_a_page(self) -> None:
        queue = Queue(broker)
        for _ in range(20):
            queue.push(None, payload="x" * 1_000_000)
        self.assertLess(len(broker.get(f"/jobs/{queue.name}", all="true")["jobs"]), 20)
        self.assertEqual([len(job["data"]) for job in all_jobs(queue)], [1_000_000] * 20)

    def test_rejected_lists(self) -> None:
        path = f"/jobs/{Queue(broker).name}?all=true"
        for query in "count=true", "idPrefix=a", "after=x":
            self.assertEqual(broker.status("GET", f"{path}&{query}"), 400)
        self.assertEqual(broker.using(tenant=str(uuid.uuid4())).status("GET", path), 404)


class Arrivals(Case):
    def test_a_staged_job_is_not_mistaken_for_the_previous_one(self) -> None:
        queue = Queue(broker)
        broker.ack(queue.start())
        with broker.session("select pg_advisory_lock(778120030, 0);"):  # the relay's lock
            broker.sql(f"select queen.enqueue_batch('{json.dumps([queue.item()])}')")
            for method in "GET", "DELETE":
                self.assert_has(broker.call(method, queue.job_path())[1], error="Job not found: it is still staged")
        self.assertEqual(eventually(lambda: broker.call("GET", queue.job_path())[1].get("state")), "waiting")

    def test_a_push_with_the_time_field_of_a_timer_is_rejected(self) -> None:
        status, reply = broker.call("POST", "/push", {"items": [Queue(broker).item(at="2999-01-01T00:00:00Z")]})
        self.assertEqual(status, 400)
        self.assertIn("unknown field items[].at; did you mean deliverAt?", reply["error"])
