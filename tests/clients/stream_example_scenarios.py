"""Runs the programs of examples/streams."""
import os
import re
import subprocess
import sys
from pathlib import Path

from harness.scenario import LANGUAGE, WORK
from harness.streams import StreamScenario
from support.runner import slow

ROOT = Path(os.environ["QUEEN_CLIENTS_ROOT"])
EXAMPLES = ROOT / "examples/streams"
STAGES = {"readings": "parse", "parsed": "convert", "converted": "check", "checked": "label"}


class Examples(StreamScenario):
    def start(self, name, brokers, **options):
        command = ([sys.executable, EXAMPLES / f"{name}.py"] if LANGUAGE == "python"
                   else ["node", WORK / f"typescript/tests/streams/{name}.mjs"])
        env = {"QUEEN_URL": ",".join(each.url for each in brokers),
               "DATABASE_URL": f"postgresql://queen@/queen?host={self.broker.database['host']}"}
        process = self.enterContext(subprocess.Popen(command, env=os.environ | env, **options))
        self.addCleanup(process.kill)
        return process

    def output_of(self, name):
        process = self.start(name, [self.broker], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        output = process.communicate()[0].decode()
        self.assertEqual(process.returncode, 0, output)
        return output

    def test_the_guide_shows_the_examples(self):
        guide = (ROOT / "docs/workers/streams.md").read_text()
        for example in EXAMPLES.glob("*.py" if LANGUAGE == "python" else "*.mjs"):
            self.assertIn(example.read_text(), guide)

    def test_fan_out_replay_and_sink(self):
        output = self.output_of("fan_out")
        for group in ("billing", "mail"):
            self.assertEqual(re.findall(f"{group}: order-7 (.*)", output), ["placed", "paid"])
        self.assertEqual(self.output_of("replay"), "retried: 0\nlag: 2\n")
        self.output_of("sink")
        self.broker.sql("do $$ begin assert (select count(*) from order_events) = 2; end $$")
        self.broker.call("push", {"items": [
            {"queue": "orders", "partition": name, "transactionId": "1", "payload": {"event": "x"}}
            for name in ("order-8", "order-9")]})
        self.broker.call("consumer-groups/db/queues/orders/seek",
                         {"timestamp": "2000-01-01T00:00:00Z"})
        self.output_of("sink")
        self.broker.sql("do $$ begin assert (select count(*) from order_events) = 4; end $$")

    @slow
    def test_the_pipeline_survives_kills_of_workers_and_of_a_broker(self):
        sensors, rounds, per_round = [f"s{n}" for n in range(1000)], 5, 2
        victim = self.second_broker()
        for queue in STAGES:
            self.broker.configure(queue, leaseTime=5)
        workers = [self.start("pipeline", [victim, self.broker]) for _ in range(2)]
        received = {name: [] for name in sensors}

        def receive(count):
            while sum(map(len, received.values())) < count:
                for message in self.broker.take("weather"):
                    received[message["partition"]].append(message["data"]["fahrenheit"])

        for number in range(rounds):
            self.broker.call("push", {"items": [
                {"queue": "readings", "partition": name, "payload": str(number * per_round + n)}
                for name in sensors for n in range(per_round)]})
            receive(number * len(sensors) + 1)  # the stages are in the middle of their work
            if number == 2:
                victim.kill()
            else:
                workers.pop(0).kill()
                workers.append(self.start("pipeline", [victim, self.broker]))
        receive(rounds * per_round * len(sensors))
        for queue, group in STAGES.items():
            self.wait_for_group(group, queue)
        self.assertEqual(self.broker.depth("weather"), (0, 0))
        self.assertEqual(received, dict.fromkeys(sensors, list(range(rounds * per_round))))
