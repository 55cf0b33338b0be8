"""The log and the values of a tracked job, and the filter by duration."""
import itertools
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness import HOUR, Case, Queue, column, fence, shared_broker
from support.waiting import eventually

LARGEST = "x" * (2**16 - 2)
numbers = itertools.count(1)


def setUpModule():
    global broker
    broker = shared_broker(encrypts=True)


def append(message, **fields):
    items = [{**fence(message), "seq": next(numbers), **fields}]
    unstored = broker.post("/output", worker="w", items=items)["unstored"]
    return unstored[0].get("error", unstored[0]["status"]) if unstored else "stored"


def read(queue, route="output", after=0):
    page = broker.get(f"{queue.job_path()}/{route}", after=after)
    found = page["lines" if route == "log" else "entries"]
    return found + (read(queue, route, found[-1]["offset"]) if page["more"] else [])


def sequence(queue, after=0):
    return [each["value"] if each["kind"] == "value" else f"start {each['step']}" for each in read(queue, after=after)]


class OutputCase(Case):
    def setUp(self):
        self.queue = Queue(broker, retryDelay=0)
        self.held = self.queue.start()

    def deliver_again(self):
        broker.ack(self.held, "postponed")
        self.held = self.queue.take()


class Values(OutputCase):
    def test_a_reader_continues_behind_any_entry(self):
        append(self.held, values=[1, None, {"a": "é"}])
        entries = read(self.queue)
        self.assertEqual(sequence(self.queue), ["start None", 1, None, {"a": "é"}])
        self.assert_has(entries[1], kind="value", step=None, attempt=1, run=0)
        for n, entry in enumerate(entries):
            self.assertEqual(read(self.queue, after=entry["offset"]), entries[n + 1:])
        self.assert_has(self.queue.job(), hasOutput=True, hasSteps=False)

    def test_a_resent_request_adds_nothing(self):
        writes = [{"values": [1]}, {"values": [2], "step": "s"}, {"values": [], "restart": True},
                  {"values": [], "step": "s", "restart": True}, {"lines": [{"text": "once"}]}]
        items = [{**fence(self.held), "seq": next(numbers), **each} for each in writes]
        for _ in range(2):
            self.assertEqual(broker.post("/output", items=items)["unstored"], [])
        self.assertEqual(sequence(self.queue), ["start None", 1, "start s", 2, "start None", "start s"])
        self.assertEqual(column(read(self.queue, "log"), "text"), ["once"])

    def test_only_the_latest_lease_appends(self):
        broker.end_lease(self.held)
        newer = self.queue.take()
        self.assertEqual([append(self.held, values=[1]), append(self.held, lines=[{}])], ["lost", "lost"])
        self.assertEqual(append(newer, values=[2]), "stored")
        broker.ack(newer)
        self.assertEqual(append(newer, values=[3]), "lost")
        self.assertEqual(sequence(self.queue), ["start None", 2])

    def test_a_repetition_that_writes_nothing_discards_the_earlier_values(self):
        for ack in {}, {"result": 1}, {"status": "dlq"}:
            self.setUp()
            append(self.held, values=[1])
            self.deliver_again()
            broker.ack(self.held, **ack)
            self.assertEqual(sequence(self.queue), ["start None", 1, "start None"], ack)

    def test_a_dead_job_keeps_its_values_until_its_retry_runs(self):
        append(self.held, values=[1])
        broker.ack(self.held, "dlq")
        broker.post(self.queue.job_path() + "/retry")
        self.assertEqual(sequence(self.queue), ["start None", 1])
        append(self.queue.take(), values=[2])
        self.assertEqual(sequence(self.queue), ["start None", 1, "start None", 2])

    def test_a_step_that_is_saved_after_its_job_has_died_keeps_its_late_values(self):
        append(self.held, step="a", values=[1])
        broker.ack(self.held, "dlq")
        self.assertEqual(append(self.held, step="a", values=[2]), "stored")
        broker.save(self.held, "a")
        broker.post(self.queue.job_path() + "/retry")
        self.assertEqual(append(self.held, step="a", values=[3]), "lost")
        broker.ack(self.queue.take())
        self.assertEqual([(each["value"], each["attempt"]) for each in read(self.queue)], [(None, 1), (1, 1), (2, 1)])

    def test_an_ended_job_takes_values_only_from_the_lease_that_owns_its_output(self):
        for end in lambda: broker.ack(self.held, "dlq"), lambda: (self.queue.cancel(), broker.ack(self.held, "failed")):
            self.setUp()
            append(older := self.held, values=[1])
            self.deliver_again()
            append(self.held, values=[2])
            end()
            stranger = broker.using(tenant="11111111-1111-1111-1111-111111111111")
            unstored = stranger.post("/output", items=[{**fence(self.held), "seq": 10**6, "values": [0]}])["unstored"]
            self.assertEqual(column(unstored, "status"), ["lost"])
            self.assertEqual([append(older, values=[3]), append(self.held, values=[4])], ["lost", "stored"])
            self.assertEqual(sequence(self.queue), ["start None", 1, "start None", 2, 4])

    def test_only_a_saved_step_keeps_its_values_until_it_is_forgotten(self):
        append(self.held, step="a", values=[1])
        broker.save(self.held, "a")
        append(self.held, step="b", values=[22])
        self.deliver_again()
        self.assert_has(self.queue.listing(), outputBytes=1)
        broker.save(self.held, "b")
        broker.ack(self.held, "dlq")
        self.assertEqual(sequence(self.queue), ["start a", 1, "start b", 22, "start b"])
        broker.post(self.queue.job_path() + "/retry", forget=["a"])
        broker.save(self.queue.take(), "a")
        self.assertEqual(sequence(self.queue)[5:], ["start a"])

    def test_discarded_values_do_not_count_against_the_limit(self):
        for _ in range(2):
            self.deliver_again()
            self.assertEqual({append(self.held, values=[LARGEST] * 8) for _ in range(32)}, {"stored"})
            self.assertIn("16 MiB", append(self.held, values=[1]))
        self.assertEqual(column(read(self.queue), "kind"), ["start"] + ["value"] * 256)

    def test_invalid_items_are_rejected(self):
        self.assertIn("tracked", append(self.queue.start(None), values=[1]))
        for fields in ({}, {"values": [], "lines": []}, {"values": [LARGEST + "x"]},
                       {"values": [1], "seq": 0}, {"values": [1], "step": ""}, {"lines": ["text"]},
                       {"lines": [{"level": "loud"}]}, {"lines": [{"at": 10**18}]}):
            self.assertEqual(broker.status("POST", "/output", items=[{**fence(self.held), "seq": 1, **fields}]), 400)
        too_many = {**fence(self.held), "seq": 1, "values": [1] * 1001}
        self.assertEqual(broker.status("POST", "/output", items=[too_many]), 413)
        self.assertEqual(broker.status("GET", self.queue.job_path() + "/output?after=x"), 400)
        self.assertFalse(self.queue.job()["hasOutput"])


class Lifetime(OutputCase):
    def rows(self):
        return int(broker.sql(f"select count(*) from queen.job_output where lease = '{self.held['leaseId']}'"))

    def test_the_rows_are_encrypted_and_are_deleted_with_the_job(self):
        append(self.held, values=["sesame"])
        append(self.held, lines=[{"text": "sesame"}])
        broker.ack(self.held)
        self.assertEqual(broker.sql("select count(*) from queen.job_output where position('sesame' in value) > 0"), "0")
        self.assertEqual(self.rows(), 3)
        broker.forget(self.queue)
        self.assertEqual(self.rows(), 0)
        self.assertEqual(broker.status("GET", self.queue.job_path() + "/log"), 404)

    def test_an_offset_of_an_earlier_job_with_the_id_skips_nothing(self):
        append(self.held, values=[1] * 100)
        broker.ack(self.held)
        last = read(self.queue)[-1]["offset"]
        append(self.queue.start(), values=[2])
        self.assertEqual([sequence(self.queue), sequence(self.queue, last)], [["start None", 2]] * 2)

    def test_a_debounced_replacement_starts_empty(self):
        append(self.held, values=[1])
        broker.ack(self.held, "failed", delayMs=HOUR)
        self.queue.push(debounceKey="k", delayMs=1)
        self.queue.take()
        self.assertEqual((read(self.queue), self.rows()), ([], 0))

    def test_a_cancelled_job_ends_when_its_worker_lets_go(self):
        self.queue.cancel()
        self.assertEqual(append(self.held, values=["goodbye"]), "stored")
        self.assertFalse(broker.get(self.queue.job_path() + "/output")["ended"])
        broker.ack(self.held, "postponed")
        self.assertTrue(broker.get(self.queue.job_path() + "/output")["ended"])
        self.assertEqual(sequence(self.queue), ["start None", "goodbye"])

    def test_a_shared_poll_returns_only_the_jobs_with_news(self):
        def poll(*ids):
            jobs = [{"queue": self.queue.name, "jobId": each} for each in ids]
            return broker.post("/output/read", jobs=jobs, timeoutMs=60_000)["results"]

        self.queue.push("idle")
        self.assert_has(*poll("idle", "unknown"), index=1, status=404)
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(poll, "idle", "j")
            append(self.held, values=[1])
            self.assert_has(*waiting.result(), index=1, entries=read(self.queue), ended=False)
        self.queue.purge()
        self.assert_has(*poll("idle"), index=0, entries=[], ended=True)


class Logs(OutputCase):
    def test_a_line_is_cut_between_characters_and_the_newest_mib_stays(self):
        for n in range(0, 400, 8):
            append(self.held, lines=[{"text": f"{each:03}" + "é" * 5000} for each in range(n, n + 8)])
        texts = column(read(self.queue, "log"), "text")
        self.assertIn(len(texts), range(120, 160))
        self.assertEqual(texts, [f"{each:03}" + "é" * 4094 for each in range(400 - len(texts), 400)])
        self.assertIn("oldest lines were dropped", broker.ctl("jobs", "log", self.queue.name, "j").stderr)

    def test_first_lines_that_share_a_request_are_stored_like_single_ones(self):
        others = {name: self.queue.start(name) for name in ("second", "resent", "stale", "values")}
        self.queue.push(None)
        self.deliver_again()
        messages = {"j": self.held, **others, "untracked": self.queue.take()}
        messages["stale"] = {**others["stale"], "leaseId": self.held["leaseId"]}
        items = [{**fence(message), "seq": next(numbers), "lines": [{"text": name}]}
                 for name, message in messages.items()]
        items.insert(0, {**fence(others["values"]), "seq": next(numbers), "values": [1]})
        items += [items[3], {**fence(others["second"]), "seq": next(numbers), "lines": [{"text": "more"}]}]
        for _ in range(2):
            unstored = broker.post("/output", worker="w", items=items)["unstored"]
            self.assertEqual([(each["index"], each["status"]) for each in unstored], [(4, "lost"), (6, "rejected")])
        logs = {name: broker.get(self.queue.job_path(name) + "/log")["lines"] for name in ("j", *others)}
        self.assertEqual({name: [(each["text"], each["attempt"]) for each in lines] for name, lines in logs.items()}, {
            "j": [("j", self.held["deliveryAttempt"])], "second": [("second", 1), ("more", 1)],
            "resent": [("resent", 1)],
            "stale": [], "values": [("values", 1)]})

    def test_queenctl_reports_no_loss_for_a_whole_log(self):
        append(self.held, lines=[{"text": "attempt started", "event": "attemptStarted"}])
        for _ in range(10):
            append(self.held, lines=[{"text": "x" * 8000}] * 8)
        self.assertEqual(broker.ctl("jobs", "log", self.queue.name, "j").stderr, "")

    def test_queenctl_follows_a_log_and_shows_its_text_as_text(self):
        append(self.held, lines=[{"at": 0, "level": "error", "step": "s", "text": "\x1b[2J\0one\ntwo"}])
        self.assertEqual(broker.ctl("jobs", "log", self.queue.name, "j").stdout,
                         "1970-01-01T00:00:00.000000Z #1 error [s] \\x1b[2J\\x00one\n    two\n")
        with ThreadPoolExecutor() as pool:
            following = pool.submit(broker.ctl, "jobs", "log", self.queue.name, "j", "--follow", "--json")
            since = broker.sql("select now()")
            eventually(lambda: broker.sql(f"select pid from pg_stat_activity where query_start > '{since}' "
                                          "and query ~ 'read_output_v[0-9]'"))
            append(self.held, lines=[{"text": "last"}])
            broker.ack(self.held)
            lines = [json.loads(each) for each in following.result().stdout.splitlines()]
        self.assertEqual(lines, read(self.queue, "log"))
        self.assert_has(lines[1], text="last", level="info", step=None, attempt=1, worker="w")

    def test_queenctl_follows_a_log_through_a_restart(self):
        append(self.held, lines=[{"text": "first"}])
        command = [os.environ["QUEENCTL"], "--url", broker.url, "jobs", "log", self.queue.name, "j", "--follow"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              env={"QUEEN_TOKEN": broker.token["Authorization"].split()[1]}) as following:
            try:
                self.assertIn("first", following.stdout.readline())
                broker.stop()
                complaint = following.stderr.readline()
                broker.start()
                append(self.held, lines=[{"text": "last"}])
                broker.ack(self.held)
                self.assertIn("last", following.stdout.read())
                self.assertEqual((following.wait(), complaint.endswith("trying again\n")), (0, True))
            finally:
                following.kill()


class Durations(OutputCase):
    def test_a_job_counts_from_its_first_start_to_its_end_or_to_now(self):
        def select(ms):
            return sorted(column(broker.get(f"/jobs/{self.queue.name}", minDurationMs=ms)["jobs"], "jobId"))

        for job in "quick", "slow":
            broker.ack(self.queue.start(job))
        self.queue.push("waiting")
        broker.sql("update queen.jobs set started_at = started_at - interval '2 h' where job_id = 'slow'")
        self.assertEqual([select(0), select(HOUR)], [["j", "quick", "slow"], ["slow"]])
        self.assertEqual(broker.ctl("jobs", "list", self.queue.name, f"--min-duration-ms={HOUR}", "--count").stdout,
                         "1\n")
        for ms in None, "", -1, "1h":
            self.assertEqual(broker.status("POST", f"/jobs/{self.queue.name}", action="delete", minDurationMs=ms), 400)
        broker.post(f"/jobs/{self.queue.name}", action="delete", minDurationMs=HOUR)
        self.assertEqual(select(0), ["j", "quick"])
