"""What queenctl and the alerts print for people: commands that work in a shell, and no internal group name."""
import json
import os
import re
import subprocess
import uuid
from pathlib import Path
from urllib.parse import quote

from harness import HOUR, Broker, Case, Queue, shared_broker

RULES = Path(__file__).resolve().parents[2] / "packaging/monitoring/alerts.yaml"
NAMES = ["docs$failures", "-bob's queue", 'a "b" <c> & $(d); *', "back\\slash/é"]
TENANT = str(uuid.uuid4())
# The rules whose command depends on the labels, with a condition that raises each.
RAISED_BY = {
    "QueenQueueStalled": "no_worker", "QueenTaskStalled": "stalled", "QueenQueueFallingBehind": "falling_behind",
    "QueenQueueNeedsOperator": "paused", "QueenJobsFailing": "failing", "QueenTaskUnknown": "unknown_task",
    "QueenTaskCrashing": "crashing", "QueenQueueLosingMessages": "dropped", "QueenQueueUnreadable": "corrupt",
    "QueenTaskNeedsCorrection": "code_error"}


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def paste(command: str, user: Broker) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["/bin/sh", "-uc", command], capture_output=True, text=True, check=False, cwd=user.folder,
                          env={"PATH": os.path.dirname(os.environ["QUEENCTL"]), "QUEEN_URL": user.url,
                               "QUEEN_TOKEN": user.token["Authorization"].removeprefix("Bearer ")})


def rendered_commands(queue: str, tenant: str) -> dict[str, str]:
    """The command of each alert about a queue. promtool prints the alerts that a test does not expect."""
    labels = f'job="queen", queue={json.dumps(queue)}'
    series = [f'queen_queue_condition{{{labels}, tenant="{tenant}", reason="{reason}", task="t"}}'
              for reason in RAISED_BY.values()]
    if not tenant:  # this metric has no tenant
        series.append(f'queen_group_lag_seconds{{{labels}, group="audit"}}')
    test = broker.folder / "alerts.json"
    test.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m", "input_series": [{"series": each, "values": "600x31"} for each in series],
        "alert_rule_test": [{"eval_time": "31m", "alertname": name} for name in [*RAISED_BY, "QueenConsumerLag"]]}]}))
    report = subprocess.run(["promtool", "test", "rules", test], capture_output=True, text=True, check=False).stderr
    alerts = re.findall(r'(?s)alertname="(\w+)".*?description=("(?:\\.|[^"])*")', report)
    assert len(alerts) == len(series), report
    return {name: json.loads(description).split("`")[1] for name, description in alerts}


def fail_a_job(user: Broker, name: str, task: str) -> None:
    user.post("/configure", queue=name, options={"ordering": "none"})
    user.push(name)
    user.ack(user.take(quote(name, safe="")), "dlq", taskName=task)


class Alerts(Case):
    def test_their_commands_reach_a_queue_with_an_awkward_name(self) -> None:
        for tenant, name in [*(("", name) for name in NAMES), (TENANT, "-of a tenant")]:
            user, task = broker.using(tenant=tenant), uuid.uuid4().hex
            fail_a_job(user, name, task)
            expected = {"why": "dead_letters", "failures": task, "workers": "(?i)no worker", "jobs": "(?i)no job"}
            for command in set(rendered_commands(name, tenant).values()):
                with self.subTest(command):
                    result = paste(command, user)
                    self.assertEqual(result.returncode, 0, result.stderr)
                    self.assertRegex(result.stdout, expected[command.split()[1]])
                    self.assertIn(tenant, command)

    def test_the_commands_of_all_other_rules_run(self) -> None:
        rules = dict(re.findall(r"(?s)- alert: (\w+)(.*?)(?=- alert:|\Z)", RULES.read_text()))
        for name in [*RAISED_BY, "QueenConsumerLag"]:
            del rules[name]
        commands = set(re.findall("`(queenctl [^`]*)`", "".join(rules.values())))
        commands.remove("queenctl doctor")  # it finds its broker by the data directory, and also checks the machine
        self.assertIn("the database accepts writes", paste("queenctl doctor --data data", broker).stdout)
        for command in commands:
            with self.subTest(command):
                result = paste(command, broker)
                self.assertEqual(result.returncode, 0, result.stderr)


class Queenctl(Case):
    def test_a_suggested_command_works_in_a_shell(self) -> None:
        name = "-bob's $queue"
        broker.post("/configure", queue=name, options={"ordering": "none"})
        broker.post("/push", items=[{"queue": name, "partition": str(n), "payload": 1} for n in range(251)])
        [command] = re.findall("run: (.*)", broker.ctl("limits", "hold", "--", name, "acme").stdout)
        self.assertIn("acme", paste(command, broker).stdout)

    def test_the_option_for_the_next_page_works_in_a_shell(self) -> None:
        broker.post("/timers", operations=[
            {"op": "schedule", "queue": "paged", "timerKey": key, "txn": "t", "payload": "MQ==", "delayMs": HOUR}
            for key in ("a's $key", "second")])
        command = "queenctl timers list paged --limit 1"
        [option] = re.findall("more with (.*)", paste(command, broker).stdout)
        self.assertIn("second", paste(f"{command} {option}", broker).stdout)

    def test_only_json_has_the_internal_name_of_the_default_group(self) -> None:
        queue = Queue(broker)
        broker.ack(queue.start("dead"), "dlq")
        broker.ack(queue.start("retrying"), "failed", delayMs=HOUR)
        queue.push("waiting")
        for command in (["retrying", queue.name], ["dlq", "list", queue.name], ["groups"], ["lagging", "--min", "0s"]):
            with self.subTest(command):
                self.assertIn("(default)", broker.ctl(*command).stdout)
                self.assertIn("__QUEUE_MODE__", broker.ctl(*command, "--json").stdout)
        for name in ("why", "queues depth", "queues show", "limits show", "jobs list", "failures", "messages list",
                     "tasks stats"):
            with self.subTest(name):
                result = broker.ctl(*name.split(), queue.name)
                self.assertEqual(result.returncode, 0, result.stderr)
                self.assertNotRegex(result.stdout, "(?i)queue.mode")
