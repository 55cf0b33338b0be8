"""A replay predicts what two sources do to the same traffic with a library's worker."""
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import namedtuple
from pathlib import Path

from sources import SOURCES, Case
from support.waiting import eventually

# The worker runs 16 jobs a second. Waits of seconds make the machine's speed unimportant.
CONSUMERS = 4
WORK_MS = 250
TOLERANCE = 1.5
# One live run has no confidence interval, so a smaller ratio does not make a winner.
LIVE_MARGIN = 1.25

Push = namedtuple("Push", "second partitions priority", defaults=[0])


def row_of(partition, priority):
    """The row of the replay's table in which a job counts."""
    return partition.split("-")[0] + (f" (priority {priority})" if priority else "")


def winner_of(live):
    a, b = (statistics.median_low(side.values()) for side in live.values())
    return "a" if b > a * LIVE_MARGIN else "b" if a > b * LIVE_MARGIN else None


def bench(*arguments):
    result = subprocess.run([os.environ["QUEEN_BENCH"], *arguments, "--quiet"],
                            capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


class Replay(Case):
    broker_options = {"durable": True}

    def send(self, queue, push, due):
        self.broker.call("push", {"items": [
            {"queue": queue, "partition": partition, "priority": push.priority,
             "payload": {"task": "wait", "args": {"row": row_of(partition, push.priority), "due": due}}}
            for partition in push.partitions]})

    def run_live(self, queue, traffic):
        """Returns the p99 latency of each row. With at most 100 jobs, that is the longest."""
        worker = subprocess.Popen(
            [sys.executable, Path(__file__).with_name("timed_worker.py"), self.broker.url, queue,
             str(CONSUMERS), str(WORK_MS / 1000)],
            stdout=self.events.writer, stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)

        def play(pushes):
            before = len(self.events.all)
            start = time.time()
            for push in pushes:
                time.sleep(max(0, start + push.second - time.time()))
                self.send(queue, push, start + push.second)
            count = before + sum(len(push.partitions) for push in pushes)
            started = self.events.wait("start", count)[before:]
            eventually(lambda: self.broker.depth(queue) == (0, 0))
            return started

        play([Push(0, ["warm"] * CONSUMERS)])
        self.broker.call(f"resources/queues/{queue}/purge", method="POST")
        started = play(traffic)
        return {row: max(each["ms"] for each in started if each["row"] == row)
                for row in {each["row"] for each in started}}

    def replay(self, queue, sources):
        sides = []
        for side, source in sources.items():
            plugin, options = SOURCES[source]
            sides += [f"--{side}", plugin, f"--{side}-options", json.dumps(options)[1:-1]]
        with tempfile.TemporaryDirectory() as folder:
            recording = f"{folder}/recording.jsonl"
            bench("record", queue, "--url", self.broker.url, "--last", "1h", "--output", recording)
            report = bench("ab", "--replay", recording, *sides, "--json", "--report", f"{folder}/ab.html",
                           "--set", f"consumers={CONSUMERS},work_time={WORK_MS}ms")
        return json.loads(report)["workloads"][0]["cases"][0]

    def compare(self, traffic, winner, **sources):
        queues = {side: self.new_queue(source) for side, source in sources.items()}
        live = {side: self.run_live(queue, traffic) for side, queue in queues.items()}
        report = self.replay(queues["a"], sources)
        replayed = {side: {row["prefix"]: row[side]["p99"] for row in report["prefixes"]}
                    for side in sources}
        print(f"\n{report['verdict']}")
        for side, source in sources.items():
            self.assertCountEqual(replayed[side], live[side])
            for row, live_ms in sorted(live[side].items()):
                print(f"{source:14} {row:18} p99 live {live_ms:5.0f} ms, replayed {replayed[side][row]:5.0f} ms")
                with self.subTest(source=source, row=row):
                    ratio = replayed[side][row] / live_ms
                    self.assertLess(max(ratio, 1 / ratio), TOLERANCE)
        self.assertEqual({"live": winner_of(live), "replay": report["better"]},
                         {"live": winner, "replay": winner})

    def test_a_flood(self):
        flood = Push(0, [f"big-{n}" for n in range(20)] * 4)
        others = Push(0.6, ["acme-1", "globex-1", "initech-1"] * 5)
        self.compare([flood, others], winner="b", a="hotlist", b="fair_prefixes")

    def test_a_steady_load(self):
        # 24 jobs a second, so that every customer's backlog grows at the same rate.
        customers = ["acme", "globex", "initech", "umbrella"]
        self.compare([Push(n / 6, customers) for n in range(20)], winner=None, a="hotlist", b="fair_prefixes")

    def test_a_burst_of_priorities(self):
        backlog = Push(0, ["acme", "globex"] * 30)
        burst = Push(0.6, ["initech", "umbrella"] * 12, priority=5)
        self.compare([backlog, burst], winner="a", a="hotlist", b="strict_fair")

    def test_a_partition_without_a_separator_is_its_own_customer_as_in_the_sources(self):
        queue = self.new_queue("hotlist")
        self.enqueue(queue, ["big-1", "big-2", "acme", "globex"])
        report = self.replay(queue, {"a": "hotlist", "b": "fair_prefixes"})
        self.assertCountEqual([row["prefix"] for row in report["prefixes"]], ["big", "acme", "globex"])

    def test_more_slots_than_a_replay_can_connect_are_an_assumption(self):
        header = {"format": "queen-recording", "version": 3, "queue": "q", "delivery": "unordered",
                  "workers": {"slots": 50_000}}
        with tempfile.TemporaryDirectory() as folder:
            with open(f"{folder}/recording.jsonl", "w") as file:
                print(json.dumps(header), *(f'[{1000 * n},"a",10]' for n in range(20)), sep="\n", file=file)
            report = bench("ab", "--replay", file.name, "--report", os.devnull)
        self.assertIn("more than a replay can connect", report)
