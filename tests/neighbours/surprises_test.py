"""Requests and settings that must do what they say, or fail clearly."""
import json
import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from support.checked_broker import CheckedBroker
from support.waiting import eventually


def setUpModule():
    global broker
    broker = CheckedBroker("enqueue: {poll_interval: 0s}")


class Surprises(unittest.TestCase):
    def test_conditional_writes_of_a_key(self):
        def write(method="PUT", **headers):
            body = {"value": 1, "forever": True} if method == "PUT" else None
            return broker.call(method, "/kv/ns/key", body, {k.replace("_", "-"): v for k, v in headers.items()})

        self.assertEqual(write(If_Match="*")[0], 412)
        tag = json.dumps(str(write(If_None_Match="*")[1]["version"]))
        for headers in {"If_None_Match": "*"}, {"If_None_Match": "W/" + tag}, {"If_Match": '"1"'}, \
                       {"If_Match": "W/" + tag}:
            self.assertEqual(write(**headers)[0], 412, headers)
        self.assertTrue(write(If_Match='"1", ' + tag)[1]["applied"])
        self.assertEqual(write("DELETE", If_Match=tag)[0], 412)

    def test_a_purge_takes_staged_and_delayed_messages_and_leaves_timers(self):
        broker.push("only-delayed", delayMs=600_000)
        broker.sql("select queen.enqueue('only-delayed', '1') from generate_series(1, 3)")
        broker.native("POST", "/timers", {"operations": [
            {"op": "schedule", "queue": "only-delayed", "timerKey": "delay:mine", "delayMs": 600_000,
             "txn": "t", "payload": "MQ=="}]})
        self.assertEqual(broker.native("POST", "/resources/queues/only-delayed/purge")["purged"], 4)
        self.assertEqual(broker.sql("select timer_key from queen.log_timers"), "delay:mine")

    def test_configure_lists_the_options_that_it_resets(self):
        options = {"leaseTime": 30, "retentionEnabled": True, "retryBackoff": 2, "retryLimit": 1}
        request = {"queue": broker.queue(**options), "options": {"retryLimit": 5}}
        self.assertEqual(broker.native("POST", "/configure", request)["reset"],
                         {"leaseTime": 30, "retentionEnabled": True})
        self.assertNotIn("reset", broker.native("POST", "/configure", request))
        result = broker.ctl("queues", "configure", broker.queue(**options), "retryLimit=5", "--replace")
        self.assertRegex(result.stdout + result.stderr, "(?s)reset.*leaseTime.*retentionEnabled")

    def test_workers_that_start_together_all_get_messages(self):
        unordered = {"ordering": "none"}
        for options, partitions, path in [(unordered, 1, "/queue/{}"), (unordered, 50, "/queue/{}"),
                                          ({}, 200, "/queue/{}"), (unordered, 1, "/queue/{}/partition/p0"),
                                          (unordered, 1, "?namespace={}")]:
            queue = broker.queue(**options)
            broker.native("POST", "/configure", {"queue": queue, "namespace": queue, "options": options})
            broker.native("POST", "/push", {"items": [
                {"queue": queue, "partition": f"p{i % partitions}", "payload": i} for i in range(1000)]})
            target = "/pop" + path.format(queue) + ("&" if "?" in path else "?") + "batch=1"
            with self.subTest(path, partitions=partitions), ThreadPoolExecutor(24) as pool:
                self.assertEqual({status for status, _ in pool.map(broker.call, ["GET"] * 24, [target] * 24)}, {200})

    def test_the_wait_for_a_cursor_includes_its_creation(self):
        queue = broker.queue(ordering="none")
        broker.push(queue)
        partition = f"from queen.log_partitions p join queen.queues q on q.id = p.queue_id where q.name = '{queue}'"
        wait = f"select queen._await_cursors(array[p.id], array['g']) {partition}"
        with subprocess.Popen(broker.psql, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
            print(f"begin; select queen._create_cursor(q.id, p.id, 'g', 'all', null) {partition};",
                  file=session.stdin, flush=True)
            self.assertEqual(session.stdout.readline(), "t\n")
            self.assertEqual(broker.sql(wait), "f")
            session.communicate("commit;")
        self.assertEqual(broker.sql(wait), "t")

    def test_brokers_find_each_others_messages_without_a_mesh(self):
        """Nothing else could wake the pop: the other ways to find the message are off or an hour away."""
        other = CheckedBroker("pop: {starvation_limit: 0s}\n"
                              "plugins: [{name: hotlist, path: hotlist.so, options: {reseed: 1h, reseed_full: 1h}}]",
                              beside=broker)
        self.addCleanup(other.stop)
        queue = broker.queue()
        broker.push(queue)
        other.take(queue, autoAck="true")
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(other.take, queue, timeout=60_000)
            eventually(lambda: f'{{queue="{queue}"}} 1' in other.http("GET", "/metrics/prometheus")[1])
            broker.push(queue, partition="new")
            self.assertEqual(waiting.result()["partition"], "new")

    def test_backslashes_may_be_escapes_in_sql_strings(self):
        broker.sql("create database legacy")
        broker.sql("alter database legacy set standard_conforming_strings = off")
        legacy = CheckedBroker(beside=broker, dbname="legacy")
        self.addCleanup(legacy.stop)
        queue = legacy.queue(ordering="none", maxDeliveries=1, redriveQueue="failed")
        legacy.push(queue, 2)
        ack = {name: value for name, value in legacy.take(queue).items() if name.endswith("Id") and value}
        self.assertTrue(legacy.native("POST", "/transaction", {"operations": [
            {"type": "ack", "status": "completed", **ack}]})["success"])
        legacy.ack(legacy.take(queue), "failed")
        eventually(lambda: legacy.pop(queue) or legacy.call("GET", "/resources/queues/failed/depth")[1].get("pending"))
        self.assertEqual(legacy.native("GET", "/resources/queues/failed")["options"]["ordering"], "none")

    def test_a_first_install_does_not_wait_for_other_queries(self):
        broker.sql("create database busy")
        command = [*broker.psql[:-1], broker.conninfo + " dbname=busy"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
            print("begin isolation level repeatable read; select 1;", file=session.stdin, flush=True)
            session.stdout.readline()
            installer = CheckedBroker(beside=broker, dbname="busy")
            self.addCleanup(installer.stop)
            self.assertIn("schema ready", installer.log())

    def test_a_port_in_local_conf_is_rejected(self):
        stopped = CheckedBroker()
        stopped.stop()
        (stopped.folder / "data/postgres/local.conf").write_text("work_mem = '8MB'\nport=5433\n")
        result = subprocess.run([os.environ["QUEEND"], "--data", stopped.folder / "data", "--port", "0"],
                                capture_output=True, text=True, check=False, timeout=90)
        self.assertIn("local.conf sets port", result.stderr)

    def test_a_windows_csv_is_pushed_whole_or_not_at_all(self):
        queue, file = broker.queue(), broker.folder / "excel.csv"
        file.write_bytes("name;price\r\nplain;1\r\nCafé;2 €\r\n".encode("cp1252"))
        self.assertIn("--encoding", broker.ctl("push", queue, file, "--format", "csv").stderr)
        self.assertEqual(broker.pending(queue), 0)
        broker.ctl("push", queue, file, "--format", "csv", "--encoding", "windows-1252")
        self.assertEqual(broker.pop(queue, batch=2, wait="true")[1]["data"], {"name": "Café", "price": "2 €"})

    def test_cron_expressions_and_zones(self):
        def schedule(cron, zone="UTC"):
            return broker.call("POST", "/timers", {"operations": [
                {"op": "schedule", "queue": "cron", "timerKey": "k", "cron": cron, "timezone": zone,
                 "txn": "t", "payload": "MQ=="}]})

        self.addCleanup(broker.call, "DELETE", "/resources/queues/cron")
        for cron, due in [("*/60 * * * *", ":00:00"), ("0 */24 * * *", "T00:00:00"), ("0 0 ? 3 *", "-03-"),
                          ("0 0 L 4 ?", "-04-30T"), ("0 0 L 2 *", "-02-2[89]T")]:
            self.assertRegex(schedule(cron)[1]["results"][0]["deliverAt"], due)
        for zone, status in ("Etc/GMT+12", 200), ("Etc/GMT-14", 200), ("Etc/GMT+13", 400), ("Etc/GMT-15", 400):
            self.assertEqual(schedule("@daily", zone)[0], status, zone)
