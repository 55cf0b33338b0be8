"""Finds, lists and removes jobs by task and argument, whether or not they are tracked."""
import json
import random
from collections import Counter
from typing import Any

from harness import HOUR, Broker, Case, Queue, column, fence
from support.waiting import eventually

Json = dict[str, Any]


def setUpModule(durable: bool = False) -> None:
    global broker
    broker = Broker(f"encryption: {{key: '{'ab' * 32}'}}", durable=durable)


def call(queue: Queue, args: Json, task: str = "t", job: str | None = None, **fields: Any) -> Json:
    return queue.item(job, payload={"task": task, "args": args}, taskName=task, **fields)


def pages(queue: Queue, route: str, **filters: Any) -> list[Json]:
    found = [broker.post(f"{queue.path}/{route}", **filters)]
    while found[-1]["next"]:
        found.append(broker.post(f"{queue.path}/{route}", **filters, after=found[-1]["next"]))
    return found


def find(queue: Queue, **filters: Any) -> list[Json]:
    return [job for page in pages(queue, "find-jobs", **filters) for job in page["jobs"]]


def remove(queue: Queue, **filters: Any) -> list[int]:
    done = pages(queue, "remove-matching", **filters)
    return [sum(column(done, name)) for name in ("removed", "started", "scheduled")]


def in_every_state(**options: Any) -> Queue:
    """Each job's argument `is` says what a list must show."""
    queue = Queue(broker, **options)

    def add(state: str, is_tracked: bool, **fields: Any) -> None:
        broker.post("/push", items=[call(queue, {"order": 7, "is": state}, job=is_tracked and state, **fields)])

    for tracked in True, False:
        for state, status in (("completed" if tracked else "finished", "completed"), ("dead", "dlq"),
                              ("retrying", "failed"), ("running", None)):
            add(state, tracked)
            job = queue.take()
            if status:
                broker.ack(job, status, **({"delayMs": HOUR} if status == "failed" else {}))
        add("scheduled", tracked, delayMs=HOUR)
    add("suspended", True)
    broker.wait(queue.take(), "approval")
    for tracked in True, False:
        add("waiting", tracked)
    return queue


def state_of(job: Json) -> str:
    return "suspended" if job.get("suspended") else job["state"]


class Search(Case):
    def test_each_job_appears_once_with_its_state(self) -> None:
        for queue in in_every_state(), in_every_state(encryptionEnabled=True):
            listed = broker.get(f"/jobs/{queue.name}", finished="true")["jobs"]
            for jobs in listed, find(queue, args={"order": 7}), find(queue, taskName="t", limit=1):
                self.assertEqual([state_of(job) for job in jobs], [job["data"]["args"]["is"] for job in jobs])
                self.assertEqual((len(jobs), column(jobs, "jobId").count(None)), (13, 6))
            counts = broker.get(f"/jobs/{queue.name}", finished="true", count="true")["states"]
            self.assertEqual(+Counter(counts), Counter(map(state_of, listed)))
            for state in counts.keys() - {"scheduled"}:
                self.assertEqual(len(find(queue, state=state, limit=1)), counts[state], state)
                page = broker.get(f"/jobs/{queue.name}", finished="true", state=state)
                self.assertEqual(len(page["jobs"]), counts[state], state)
            self.assertEqual(len(broker.get(f"/jobs/{queue.name}", all="true")["jobs"]), 12)

    def test_values_are_equal_at_any_depth_as_numbers_or_text(self) -> None:
        queue = Queue(broker)
        stored = [{"order": 4711}, {"order": "4711"}, {"order": 4711.0}, {"lines": [{"order": [1, 4711]}]},
                  {"order": {"id": 4711}, "paid": True}, {"order": 47110}, {"reorder": 4711}, {"to": 'é"\n'}]
        broker.post("/push", items=[*(call(queue, args) for args in stored), queue.item(None, payload={"order": 4711})])
        for args, offsets in (({"order": 4711}, [8, 3, 2, 1, 0]), ({"order": "4711"}, [8, 3, 2, 1, 0]),
                              ({"order.id": 4711, "paid": True}, [4]), ({"id": 4711, "paid": False}, []),
                              ({"": 4711}, [8, 6, 4, 3, 2, 1, 0]), ({"to": 'é"\n'}, [7]), ({"task": "t"}, [])):
            self.assertEqual(column(find(queue, args=args), "offset"), offsets, args)

    def test_pages_and_removals_agree_with_a_plain_filter(self) -> None:
        draw = random.Random(1)
        for keys, options in (1, {}), (250, {"keyed": True}), (7, {"ordering": "partition", "ackMode": "individual"}):
            queue = Queue(broker, **options)
            tasks = [draw.choice("ab") for _ in range(1200)]
            items = [call(queue, {"n": n}, task, draw.choice([None, f"j{n}"]), partition=f"k{draw.randrange(keys)}")
                     for n, task in enumerate(tasks)]
            for first in range(0, len(items), 300):
                broker.post("/push", items=items[first:first + 300])
            self.assertEqual(remove(queue, taskName="a"), [tasks.count("a"), 0, 0])
            kept = [n for n, task in enumerate(tasks) if task == "b"]
            delivered = [job for key in range(keys) for job in queue.pop(f"k{key}", batch=2000)]
            for jobs in delivered, find(queue, state="running", limit=170):
                self.assertCountEqual([job["data"]["args"]["n"] for job in jobs], kept)

    def test_a_removal_takes_whole_keys_and_parts_of_others(self) -> None:
        for unfinished in False, True:
            queue = Queue(broker, keyed=True)
            broker.post("/push", items=[call(queue, {}, "a", partition="running")])
            queue.take()
            mixed = {"first": "ab", "last": "ba", "running": "a"}
            broker.post("/push", items=[
                *(call(queue, {}, "a", f"j{n}", partition=f"whole{n % 150}") for n in range(300)),
                *(call(queue, {}, task, partition=key) for key, tasks in mixed.items() for task in tasks)])
            for dry_run, removed in (True, 303), (False, 303), (False, 0):
                self.assertEqual(remove(queue, taskName="a", unfinished=unfinished, dryRun=dry_run), [removed, 1, 0])
            self.assertEqual((queue.state("j0"), queue.state("j299")), ("removed", "removed"))
            self.assertEqual(len(find(queue, state="removed")), 303)
            self.assertEqual([len(queue.pop(key, batch=9)) for key in ("whole0", "whole149", *mixed)], [0, 0, 1, 1, 0])

    def test_a_removal_counts_first_and_reports_what_it_leaves(self) -> None:
        queue = in_every_state()
        for dry_run, removed in (True, 2), (False, 2), (False, 0):
            self.assertEqual(remove(queue, args={"order": 7}, dryRun=dry_run), [removed, 4, 3])
        self.assertEqual((queue.state("waiting"), len(find(queue, state="removed")), queue.pop()), ("removed", 2, []))

    def test_a_removal_of_unfinished_jobs_leaves_only_the_running_ones(self) -> None:
        for queue in in_every_state(), in_every_state(encryptionEnabled=True, keyed=True):
            broker.post("/push", items=[call(queue, {"order": 8}), call(queue, {"order": 8}, delayMs=HOUR)])
            for dry_run in True, False:
                done = pages(queue, "remove-matching", args={"order": 7}, unfinished=True, dryRun=dry_run)
                self.assertEqual(sum(map(Counter, column(done, "states")), Counter()),
                                 {"waiting": 2, "scheduled": 2, "retrying": 2, "suspended": 1})
                self.assertEqual(sum(column(done, "cancelled")), 1)
            self.assertEqual(remove(queue, args={"order": 7}, unfinished=True), [0, 2, 0])
            self.assertEqual([queue.state(job) for job in ("waiting", "scheduled", "retrying", "suspended", "running")],
                             ["removed", "removed", "removed", "cancelled", "running"])
            self.assertCountEqual(map(state_of, find(queue, args={"order": 8})), ["waiting", "scheduled"])

    def test_a_workflow_that_has_woken_is_cancelled(self) -> None:
        queue = Queue(broker)
        broker.post("/push", items=[call(queue, {}, job="j")])
        broker.wait(queue.take(), "approval")
        broker.post(f"/jobs/{queue.name}/j/signals/approval", value=1)
        eventually(lambda: queue.state() == "waiting")
        self.assertEqual(remove(queue, taskName="t", unfinished=True), [1, 0, 0])
        self.assertEqual((queue.state(), queue.pop()), ("cancelled", []))

    def test_a_workflow_that_suspends_during_a_removal_is_cancelled(self) -> None:
        queue, filters = Queue(broker), {"taskName": "t", "unfinished": True}
        broker.post("/push", items=[call(queue, {}, job="j")])
        job, page = queue.take(), broker.post(queue.path + "/remove-matching", **filters)
        broker.wait(job, "approval")
        while page["next"]:
            page = broker.post(queue.path + "/remove-matching", **filters, after=page["next"])
        self.assertEqual(queue.state(), "cancelled")

    def test_a_child_that_has_not_started_is_cancelled(self) -> None:
        parents, queue = Queue(broker), Queue(broker)
        broker.post("/steps/children", **fence(parents.start()), name="all", items=[call(queue, {})], last=True)
        self.assertEqual(remove(queue, taskName="t", unfinished=True), [1, 0, 0])
        self.assertEqual(column(find(queue, taskName="t"), "state"), ["cancelled"])

    def test_removing_a_retry_frees_its_ordered_key(self) -> None:
        queue = Queue(broker, ordering="partition", ackMode="individual")
        broker.post("/push", items=[call(queue, {}, "a")])
        broker.ack(queue.take(), "failed", delayMs=HOUR)
        broker.post("/push", items=[call(queue, {}, "b")])
        self.assertEqual(remove(queue, taskName="a", unfinished=True), [1, 0, 0])
        self.assertEqual(queue.take()["data"]["task"], "b")

    def test_a_removal_names_the_paths_that_match(self) -> None:
        queue = Queue(broker)
        broker.post("/push", items=[call(queue, {"id": 7}), call(queue, {"user": {"id": 7}})])
        for name, paths in ("id", ["args.id", "args.user.id"]), ("args.id", ["args.id"]):
            self.assertEqual(pages(queue, "remove-matching", args={name: 7}, dryRun=True)[0]["paths"], paths)

    def test_bad_requests_and_other_roles_are_rejected(self) -> None:
        queue = in_every_state()
        for body in ({}, {"args": {}}, {"task": "t"}, {"args": {"a": [1]}}, {"args": "order=7"},
                     {"args": dict.fromkeys(map(str, range(17)))}, {"taskName": "t", "dryRun": "true"},
                     {"taskName": "t", "state": "dead"}, {"taskName": "t", "after": "10:x"}):
            self.assertEqual(broker.status("POST", queue.path + "/remove-matching", **body), 400, body)
        for caller, statuses in ((broker.using("read-only"), [200, 403]), (broker.using("write-only"), [403, 403]),
                                 (broker.using(queues=["other"]), [403, 403])):
            self.assertEqual([caller.status("POST", f"{queue.path}/{route}", taskName="t")
                              for route in ("find-jobs", "remove-matching")], statuses)
        self.assertEqual(broker.status("POST", "/resources/queues/none/find-jobs"), 404)
        self.assertEqual(len(find(queue, state="waiting")), 2)


class Commands(Case):
    def test_search_and_removal(self) -> None:
        name = in_every_state().name
        self.assertRegex(broker.ctl("jobs", "list", name, "--arg", "order=7", "--arg", "is=finished").stdout,
                         r'^.*\n.* t +finished .*"order":7.*\n$')
        self.assertEqual(len(json.loads(broker.ctl("jobs", "list", name, "--all", "--json").stdout)["jobs"]), 13)
        self.assertEqual(broker.ctl("jobs", "list", name, "--arg", "order=8", "--cancel").returncode, 2)
        self.assertEqual(broker.ctl("jobs", "remove", name, "--task", "t", "--count").stdout, "2\n")
        self.assertIn("jobs removed: 2; left: 4 started, 3", broker.ctl("jobs", "remove", name, "--task", "t").stdout)
        rest = broker.ctl("jobs", "remove", name, "--arg", "order=7", "--unfinished")
        self.assertIn("(0 waiting, 2 scheduled, 2 retrying, 1 suspended) that match at args.order", rest.stderr)
        self.assertIn("jobs removed: 5; left: 2 started, 0", rest.stdout)
        self.assertIn("queenctl jobs remove", broker.ctl("jobs", "list", name, "--task", "t", "--cancel").stderr)
        self.assertIn("queenctl jobs list: QUEUE is missing", broker.ctl("jobs", "list").stderr)

    def test_a_verb_can_be_the_name_of_a_queue(self) -> None:
        queue = Queue(broker, "cancel")
        queue.configure(ordering="none")
        queue.push()
        self.assertIn("waiting", broker.ctl("jobs", "list", "cancel", "--limit", "5").stdout)
        broker.ctl("jobs", "cancel", "cancel", "j")
        self.assertEqual(queue.state(), "cancelled")

    def test_a_list_of_workers_or_tasks_gives_what_was_meant(self) -> None:
        broker.post("/workers", id="w", host="web-1", queues=[{"name": "mail"}])
        self.assertIn("web-1", broker.ctl("workers", "list").stdout)
        self.assertIn("queenctl tasks stats", broker.ctl("tasks").stderr)
