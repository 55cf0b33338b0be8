"""Vendors' plugins in a real broker: one that chooses workers, and one that is faulty."""
import json
import os
import shutil
import signal

from harness.scenario import Scenario, steps
from support.waiting import eventually


class Plugins(Scenario):
    def load(self, variable, **options):
        plugins = [{"name": "vendor", "path": os.environ[variable], "options": options}]
        self.broker = self.second_broker(f"plugins: {json.dumps(plugins)}\ncandidates: {{default: vendor}}")
        self.create_queue(keyed=True)

    def crash(self):
        self.broker.enqueue(self.queue, steps([1]))
        self.assertRaises(OSError, self.broker.take, self.queue)
        self.assertEqual(self.broker.process.wait(), -signal.SIGABRT)

    def messages_of(self, reason):
        conditions = self.broker.call(f"resources/queues/{self.escaped_queue}/conditions")["conditions"]
        return [each["message"] for each in conditions if each["reason"] == reason]

    def load_canary(self, **options):
        """Returns the path of its library, which is a copy."""
        library = shutil.copy(os.environ["QUEEN_UNFAIR_PLUGIN"], self.broker.folder)
        plugins = [{"name": "hotlist", "path": "hotlist.so"}, {"name": "vendor", "path": library, "options": options}]
        routes = [{"queue": "*", "split": {"a": "hotlist", "b": "vendor", "percent": 100}}]
        self.broker = self.second_broker(
            f"plugins: {json.dumps(plugins)}\ncandidates: {{routes: {json.dumps(routes)}}}")
        self.create_queue(keyed=True)
        return library

    def start_without_the_canary(self):
        self.broker.start()
        self.assertIn("is left out because it crashed the broker", self.broker.log())
        self.assertTrue(self.broker.take(self.queue))
        self.assertIn("The source is vendor.", self.messages_of("source_crashed")[0])

    def test_a_crashed_canary_is_left_out_until_a_reload_or_a_new_file(self):
        library = self.load_canary(crash=True)
        self.crash()
        self.start_without_the_canary()
        self.assertIn("plugins.vendor", self.broker.ctl("reload").stdout)
        self.crash()
        self.start_without_the_canary()
        self.broker.stop()
        with open(library, "ab") as file:
            file.write(b"a new build")
        self.broker.start()
        self.crash()

    def test_a_crash_in_a_thread_of_the_plugin_names_its_library(self):
        library = self.load_canary(crash=True, in_thread=True)
        self.crash()
        self.assertIn(f"a thread of the plugin library {library} crashed the broker with SIGABRT", self.broker.log())
        self.start_without_the_canary()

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
        self.load("QUEEN_UNFAIR_PLUGIN", crash=True)
        self.crash()
        self.assertIn('the plugin "vendor" crashed the broker with SIGABRT in reseed_page(). To start without it',
                      (self.broker.folder / "log").read_text())
        self.broker.start()  # it is not a canary, so no other source can take its place
        self.crash()

    def test_a_paused_source_is_a_condition(self):
        self.load("QUEEN_UNFAIR_PLUGIN", slow=True)

        def paused():
            self.broker.enqueue(self.queue, steps([1]))
            self.broker.take(self.queue)
            return self.messages_of("source_paused")

        self.assertIn("The source is vendor.", eventually(paused)[0])
