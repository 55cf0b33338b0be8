"""Vendors' plugins in a real broker: one that chooses workers, and one that is faulty."""
import json
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from harness.scenario import Scenario, steps
from support.waiting import eventually


def is_source_process(pid: int) -> bool:
    with suppress(OSError):
        return b"--plugin-process" in Path(f"/proc/{pid}/cmdline").read_bytes()
    return False


def source_processes(broker: int) -> list[int]:
    children = " ".join(each.read_text() for each in Path(f"/proc/{broker}/task").glob("*/children"))
    return list(filter(is_source_process, map(int, children.split())))


class Plugins(Scenario):
    def load(self, variable, isolate=None, **options):
        plugins = [{"name": "vendor", "path": os.environ[variable], "options": options}]
        plugins[0] |= {} if isolate is None else {"isolate": isolate}
        self.broker = self.second_broker(f"plugins: {json.dumps(plugins)}\ncandidates: {{default: vendor}}")
        self.create_queue(keyed=True)

    def crash(self):
        self.broker.enqueue(self.queue, steps([1]))
        self.assertRaises(OSError, self.broker.take, self.queue)
        self.assertEqual(self.broker.process.wait(), -signal.SIGABRT)

    def messages_of(self, reason):
        conditions = self.broker.call(f"resources/queues/{self.escaped_queue}/conditions")["conditions"]
        return [each["message"] for each in conditions if each["reason"] == reason]

    def load_split(self, split, **options):
        plugins = [{"name": "vendor", "path": os.environ["QUEEN_UNFAIR_PLUGIN"], "options": options},
                   {"name": "hotlist", "path": "hotlist.so"}]
        routes = [{"queue": "*", "split": {"a": "hotlist", "b": "vendor", **split}}]
        self.broker = self.second_broker(
            f"plugins: {json.dumps(plugins)}\ncandidates: {{routes: {json.dumps(routes)}}}")
        self.create_queue(keyed=True)

    def route(self, path, config="", isolate=True, keyed=True, **options):
        """Makes a vendor's source the default, and leaves the shipped ones loaded."""
        plugins = [{"name": "vendor", "path": str(path), "isolate": isolate, "options": options}]
        plugins += [{"name": name, "path": f"{name}.so"} for name in ("hotlist", "sqlscan")]
        self.broker = self.second_broker(
            f"plugins: {json.dumps(plugins)}\ncandidates: {{default: vendor}}\n{config}")
        self.create_queue(keyed=keyed)

    def messages_by(self, name):
        sources = self.broker.call("system/candidates")["sources"]
        return next(each["cost"]["messages"] for each in sources if each["name"] == name)

    def poll(self, query="wait=true&timeout=100"):
        return self.broker.call(f"pop/queue/{self.escaped_queue}?autoAck=true&{query}").get("messages", [])

    def deliver(self):
        self.broker.enqueue(self.queue, steps([1]))
        self.assertTrue(self.broker.take(self.queue))

    def vendor(self):
        return next(each for each in self.broker.call("system/candidates")["sources"] if each["name"] == "vendor")

    def test_a_source_that_crashes_fails_no_request_and_is_reported_everywhere(self):
        self.load("QUEEN_UNFAIR_PLUGIN", crash=True)
        [message] = eventually(lambda: self.deliver() or self.messages_of("source_crashed"))
        failure = r"crashed with SIGABRT in \w+\(\)"
        self.assertRegex(message, f"The source is vendor.*{failure}")
        self.assertRegex(self.broker.log(), f"vendor.*{failure}")
        self.assertRegex(self.broker.ctl("candidates").stdout, f"last failure of vendor: it {failure}")

    def test_a_shipped_source_serves_while_the_queues_own_is_dead(self):
        self.route(os.environ["QUEEN_MOODY_PLUGIN"], at_peek="crash")
        eventually(lambda: self.deliver() or self.messages_by("fairshare"))
        self.assertEqual(self.messages_by("hotlist"), 0)
        self.queue += "-without-keys"
        self.create_queue()
        eventually(lambda: self.deliver() or self.messages_by("hotlist"))

    def test_a_shipped_source_serves_while_the_queues_own_is_paused(self):
        self.route(os.environ["QUEEN_UNFAIR_PLUGIN"], isolate=False, slow=True)
        eventually(lambda: self.deliver() or self.messages_by("fairshare"))
        self.assertTrue(self.messages_of("source_paused"))

    def test_a_source_whose_calls_are_in_time_is_late_if_pops_queue_up_for_it(self):
        self.route(os.environ["QUEEN_MOODY_PLUGIN"], at_peek="nap")
        with ThreadPoolExecutor(20) as pool:
            def is_late():
                list(pool.map(lambda _: self.poll(), range(20)))
                return self.messages_of("source_late")

            [message] = eventually(is_late)
        self.assertIn("The source is vendor.", message)
        self.assertRegex(message, r"late for 1s in \w+\(\)")
        eventually(lambda: self.vendor()["process"] == "running")
        self.assertEqual(self.vendor()["faults"].get("died", 0), 0)

    def test_a_source_that_offers_no_waiting_job_is_a_condition(self):
        self.route(os.environ["QUEEN_MOODY_PLUGIN"], "pop: {starvation_limit: 1s}")
        self.poll()
        self.deliver()
        self.assertIn("The source is vendor.", self.messages_of("source_stuck")[0])

    def test_slow_consumers_do_not_make_a_source_stuck(self):
        self.route(os.environ["QUEEN_UNFAIR_PLUGIN"], "pop: {starvation_limit: 1s}")
        self.broker.enqueue(self.queue, steps([0]), "slow")
        self.broker.enqueue(self.queue, steps(range(1000)), "busy")
        eventually(lambda: [each for each in self.poll("batch=1") if each["partition"] == "slow"])
        self.assertGreater(self.vendor()["starved"], 0)
        self.assertEqual(self.messages_of("source_stuck"), [])

    def test_writing_into_the_file_of_a_loaded_plugin_harms_nothing(self):
        path = Path(shutil.copy(os.environ["QUEEN_UNFAIR_PLUGIN"], self.broker.folder / "vendor.so"))
        self.route(path, isolate=False)
        path.write_bytes(b"")
        self.deliver()
        shutil.copyfile(os.environ["QUEEN_UNFAIR_PLUGIN"], path)
        self.assertIn("plugins.vendor.build", self.broker.ctl("reload").stdout)
        self.deliver()

    def test_the_other_arm_serves_while_a_canary_is_late(self):
        self.load_split({"percent": 100})
        [child] = source_processes(self.broker.process.pid)
        os.kill(child, signal.SIGSTOP)
        self.assertIn("was late", eventually(lambda: self.deliver() or self.messages_of("source_late"))[0])
        arm_a = self.broker.call("system/candidates")["routes"][0]["split"][0]
        self.assertGreater(arm_a["cost"]["messages"], 0)
        eventually(lambda: self.deliver() or "hung for 5s" in self.vendor()["lastFailure"])

    def test_the_guard_stops_an_arm_that_dies_three_times(self):
        self.load_split({"period": "300ms", "guard": True, "targets": ["p95=100ms"]}, crash=True)

        def stopped():
            self.deliver()
            experiment = self.broker.call("system/candidates")["routes"][0]["experiment"]
            return experiment["stopped"] and experiment

        experiment = eventually(stopped)
        self.assertEqual(experiment["verdict"], "the guard has stopped vendor: its process has died three times")
        self.assertGreaterEqual(self.vendor()["faults"]["died"], 3)

    def test_the_pairs_with_a_dead_arm_are_left_out(self):
        self.load_split({"period": "300ms"}, crash=True, in_thread=True)  # another test stops the plain crash
        eventually(lambda: self.deliver()
                   or self.broker.call("system/candidates")["routes"][0]["experiment"]["leftOutPairs"])

    def test_the_child_dies_with_the_broker_even_if_it_is_stopped(self):
        self.load("QUEEN_UNFAIR_PLUGIN")
        [child] = source_processes(self.broker.process.pid)
        os.kill(child, signal.SIGSTOP)
        self.broker.kill()
        eventually(lambda: not is_source_process(child))

    def test_a_crash_in_a_thread_of_the_plugin_names_its_library(self):
        self.load("QUEEN_UNFAIR_PLUGIN", isolate=False, crash=True, in_thread=True)
        self.crash()
        self.assertRegex(self.broker.log(),
                         "a thread of the plugin library .*unfair.so crashed the broker with SIGABRT")

    def test_jobs_run_on_the_workers_with_their_label(self):
        self.load("QUEEN_REGIONS_PLUGIN", wait="5m")
        self.broker.call("push", {"items": [
            {"queue": self.queue, "partition": f"absent/{n}", "payload": {}} for n in range(200)]})
        workers = {region: self.worker(2, {"labels": {"gpu": "yes", "region": region}}, language=language)
                   for region, language in [("eu", "python"), ("us", "typescript")]}
        for n, region in enumerate(["eu", "us", "us", "eu", "eu", "us"]):
            self.broker.enqueue(self.queue, steps([n] * 5), f"{region}/acme")
            self.assertEqual({each["pid"] for each in self.events.wait("start", 5, n=n)}, {workers[region].pid})
        self.broker.enqueue(self.queue, steps(["anywhere"]), "acme")
        self.events.wait("start", n="anywhere")
        queue = self.escaped_queue
        eventually(lambda: {each["labels"] for each in self.broker.call(f"workers?queue={queue}")["workers"]}
                   == {"gpu=yes,region=eu", "gpu=yes,region=us"})

    def test_after_the_wait_any_worker_runs_the_job(self):
        self.load("QUEEN_REGIONS_PLUGIN", wait="300ms")
        self.worker(language="python")
        for n in range(2):
            self.broker.enqueue(self.queue, steps([n]), "eu/acme")
            self.events.wait("start", n=n)

    def test_a_crash_names_the_plugin_and_the_call(self):
        self.load("QUEEN_UNFAIR_PLUGIN", isolate=False, crash=True)
        self.crash()
        # The source learns of the job from its first scan or from a mark, whichever comes first.
        self.assertRegex(self.broker.log(), r'the plugin "vendor" crashed the broker with SIGABRT in '
                                            r"(reseed_page|mark)\(\)\. To start without it")

    def test_a_paused_source_is_a_condition(self):
        self.load("QUEEN_UNFAIR_PLUGIN", slow=True)

        def paused():
            self.broker.enqueue(self.queue, steps([1]))
            self.broker.take(self.queue)
            return self.messages_of("source_paused")

        self.assertIn("The source is vendor.", eventually(paused)[0])
