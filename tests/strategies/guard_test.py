"""The guard of an experiment, and the choice of a source, with two brokers on one database."""
import json
import threading

from harness.broker import Broker
from harness.scenario import Events, Scenario, steps
from support.waiting import eventually

EXPERIMENT = """
plugins:
  - {name: hotlist, path: hotlist.so}
  - {name: policy, path: script.so, options: {script: '%s'}}
candidates:
  routes:
    - queue: "exports*"
      split: {a: fairshare, b: policy, period: 900ms, targets: ["gold/*:p50=250ms"], guard: true}
"""
STARVING = 'function not_before(key) return key.name == "gold/initech" and key.oldest + 60 end'
# The text under which schema 13 has stored the stop of EXPERIMENT.
ROUTE = ('{queue: "exports*", split: {a: fairshare, b: policy, period: 900ms, targets: ["gold/*:p50=250ms"], '
         'guard: true}}')
KEYS = ["gold/acme", "gold/globex", "gold/initech"]


def experiment_of(broker):
    return broker.call("system/candidates")["routes"][0]["experiment"]


def warnings_of(broker, queue):
    conditions = broker.call(f"resources/queues/{queue}/conditions")["conditions"]
    return [each for each in conditions if each["reason"] == "experiment_stopped"]


class OwnBrokers(Scenario):
    def setUp(self):
        self.events = Events()
        self.addCleanup(self.events.close)
        self.queue = "exports"

    def start_broker(self, config):
        self.broker = Broker(config)
        self.addCleanup(self.broker.close)

    def edit_and_reload(self, broker, old, new):
        config = broker.folder / "queen.yaml"
        self.assertIn(old, config.read_text())
        config.write_text(config.read_text().replace(old, new))
        result = broker.ctl("reload")
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout


class Guard(OwnBrokers):
    def keep_enqueuing(self):
        done = threading.Event()

        def enqueue():
            while not done.wait(0.04):
                self.broker.call("push", {"items": [
                    {"queue": self.queue, "partition": key, "payload": {"task": "step", "args": {"n": key}}}
                    for key in KEYS]})

        thread = threading.Thread(target=enqueue)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(done.set)

    def test_a_starving_script_is_stopped_on_both_brokers_and_stays_stopped(self):
        config = EXPERIMENT % STARVING
        self.start_broker(config)
        other = self.second_broker(config)
        self.create_queue(keyed=True)
        self.broker.configure("exports-quiet", ordering="none")
        for broker in (self.broker, other):
            self.worker(language="python", via=broker)
        self.keep_enqueuing()

        stop = eventually(lambda: experiment_of(self.broker)["stopped"], costly=True)
        self.assertIn("policy misses gold/*:p50=250ms for gold/initech", stop["reason"])
        self.assertEqual(eventually(lambda: experiment_of(other)["stopped"]), stop)
        eventually(lambda: experiment_of(self.broker) == experiment_of(other))
        report = experiment_of(other)
        self.assertEqual(report["serving"], "a")
        self.assertEqual([worse["customer"] for worse in report["groups"][0]["worseFor"]], ["gold/initech"])
        self.assertRegex(other.ctl("candidates").stdout, r"\ngold/initech +gold/\*:p50=250ms +B: policy ")

        concerned, = eventually(lambda: warnings_of(self.broker, self.queue))
        self.assertIn("gold/initech", concerned["message"])
        unconcerned, = eventually(lambda: warnings_of(self.broker, "exports-quiet"))
        self.assertNotIn("initech", json.dumps(unconcerned))

        other.stop()
        other.start()
        self.assertEqual(experiment_of(other), report)
        self.events.wait("end", len(self.events.find("end", n="gold/initech")) + 60, n="gold/initech")
        self.assertEqual(other.call("system/candidates")["routes"][0]["split"][1]["cost"]["polls"], 0)
        self.assertEqual(experiment_of(self.broker), report)

        self.assertEqual(other.ctl("candidates", "lift", "exports*").returncode, 0)
        self.assertEqual(warnings_of(self.broker, self.queue), [])
        eventually(lambda: experiment_of(self.broker)["serving"] == "b")
        self.assertGreater(experiment_of(self.broker)["startedAt"], stop["at"])


class Stops(OwnBrokers):
    """Each test begins with a stop in the form of schema 13."""

    TENANT = "7c9e6679-7425-40de-944b-e07fc1f90ae7"

    def setUp(self):
        super().setUp()
        self.start_broker(EXPERIMENT % STARVING)
        stop = {"tenant": self.TENANT, "queue": "exports", "reason": "acme waits", "mixed": False}
        self.broker.sql("insert into queen.system_state (key, value, updated_at) "
                        f"values (queen._experiment_key('{ROUTE}'), '{json.dumps(stop)}', now())")
        self.assertEqual(eventually(self.stop)["reason"], "acme waits")

    def stop(self):
        return self.broker.call("system/candidates")["routes"][-1].get("stopped")

    def is_stopped_after(self, old, new):
        self.edit_and_reload(self.broker, old, new)
        return bool(self.stop())

    def test_a_stop_outlasts_every_change_of_the_split_and_another_name(self):
        self.assertTrue(self.is_stopped_after("p50=250ms", "p95=300ms"))
        self.assertTrue(self.is_stopped_after(", guard: true", ""))
        self.assertTrue(self.is_stopped_after("policy", "renamed"))
        self.assertTrue(self.is_stopped_after('period: 900ms, targets: ["gold/*:p95=300ms"]', "percent: 100"))
        self.broker.push(self.queue, [1], "gold/initech")
        self.broker.call(f"pop/queue/{self.queue}")
        arms = self.broker.call("system/candidates")["routes"][0]["split"]
        self.assertEqual([arm["cost"]["messages"] for arm in arms], [1, 0])
        self.assertFalse(self.is_stopped_after("split: {a: fairshare, b: renamed, percent: 100}", "source: renamed"))
        self.assertEqual(warnings_of(self.broker, self.queue), [])

    def test_a_corrected_script_serves_and_the_old_one_stays_stopped_wherever_its_file_is(self):
        self.assertFalse(self.is_stopped_after("+ 60", "+ 0"))
        self.assertTrue(self.is_stopped_after("+ 0", "+ 60"))
        for name in ("first.lua", "second.lua"):
            (self.broker.folder / name).write_text(STARVING)
        self.edit_and_reload(self.broker, f"script: '{STARVING}'", "file: first.lua")
        stop = self.broker.sql("select stop from queen.experiments order by started_at desc limit 1")
        self.broker.sql(f"select queen.stop_split('{stop}', '{self.TENANT}', '', 'it is slow', false)")
        self.assertTrue(self.is_stopped_after("first.lua", "second.lua"))
        (self.broker.folder / "second.lua").write_text(STARVING.replace("60", "0"))
        self.assertFalse(self.is_stopped_after("second.lua", "second.lua"))

    def test_the_condition_follows_the_first_matching_route(self):
        for queue in ("exports-us", "exports_eu", "exports.eu", "imports"):
            self.broker.configure(queue)
        self.edit_and_reload(self.broker, "  routes:\n", "  routes:\n    - {queue: exports_eu, source: hotlist}\n")
        self.assertEqual([len(warnings_of(self.broker, queue))
                          for queue in ("exports-us", "exports_eu", "exports.eu", "imports")], [1, 0, 1, 0])

    def test_lifting_names_the_stopped_routes_if_it_finds_none(self):
        self.assertIn('the stopped routes are "exports*"', self.broker.ctl("candidates", "lift", "exports").stderr)
        stop = self.stop()["id"]
        self.assertIn("policy serves the route exports* again",
                      self.broker.ctl("candidates", "lift", "exports*").stdout)
        self.assertIsNone(self.stop())
        self.assertEqual(self.broker.http("DELETE", f"/api/v1/system/stops/{stop}")[0], 404)

    def test_deleting_the_tenant_removes_its_names_and_keeps_the_stop(self):
        self.broker.sql(f"select queen.tenant_purge_v1('{self.TENANT}', '')")
        eventually(lambda: self.stop()["reason"] == "")
        self.assertEqual(self.broker.sql("select count(*) from queen.system_state where value::text ~ 'acme'"), "0")


class Choice(OwnBrokers):
    def test_after_a_restart_a_namespace_pop_asks_the_source_of_keyed_queues(self):
        self.start_broker("plugins: [{name: hotlist, path: hotlist.so}, "
                          f"{{name: policy, path: script.so, options: {{script: '{STARVING}'}}}}]\n"
                          "candidates: {keyed: policy}")
        self.broker.call("configure", {"queue": self.queue, "namespace": "shop",
                                       "options": {"ordering": "none", "keyed": True}})
        for key in ("gold/initech", "gold/acme"):
            self.broker.enqueue(self.queue, steps(range(5)), key)
        self.broker.stop()
        self.broker.start()
        jobs = self.broker.call("pop?namespace=shop&batch=10&partitions=2&wait=true")["messages"]
        self.assertEqual([job["partition"] for job in jobs], ["gold/acme"] * 5)
