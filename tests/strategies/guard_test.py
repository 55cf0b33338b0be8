"""The guard of an experiment, and the choice of a source, with two brokers on one database."""
import json
import threading

from harness.broker import Broker
from harness.scenario import Events, Scenario, steps
from support.waiting import eventually

EXPERIMENT = """
plugins:
  - {name: hotlist, path: hotlist.so}
  - {name: %s, path: script.so, options: {script: '%s'}}
candidates:
  routes:
    - queue: "exports*"
      split: {a: fairshare, b: %s, period: 900ms, targets: ["gold/*:p50=250ms"], guard: true}
"""
STARVING = 'function not_before(key) return key.name == "gold/initech" and key.oldest + 60 end'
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

    def reload_with_arm_b(self, broker, name):
        config = broker.folder / "queen.yaml"
        config.write_text(config.read_text().replace("policy", name))
        self.assertEqual(broker.ctl("reload").returncode, 0)

    def test_a_starving_script_is_stopped_on_both_brokers_and_stays_stopped(self):
        config = EXPERIMENT % ("policy", STARVING, "policy")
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
        reports = [experiment_of(broker) for broker in (self.broker, other)]
        self.assertEqual([each["serving"] for each in reports], ["a", "a"])
        self.assertEqual({worse["customer"] for each in reports for group in each["groups"]
                          for worse in group["worseFor"]}, {"gold/initech"})
        self.assertRegex(self.broker.ctl("candidates").stdout + other.ctl("candidates").stdout,
                         r"\ngold/initech +gold/\*:p50=250ms +B: policy ")

        concerned, = eventually(lambda: warnings_of(self.broker, self.queue))
        self.assertIn("gold/initech", concerned["message"])
        self.broker.call("pop/queue/exports-quiet")
        unconcerned, = eventually(lambda: warnings_of(self.broker, "exports-quiet"))
        self.assertNotIn("initech", json.dumps(unconcerned))

        other.stop()
        other.start()
        self.assertEqual(eventually(lambda: experiment_of(other)["stopped"]), stop)
        self.events.wait("end", len(self.events.find("end", n="gold/initech")) + 60, n="gold/initech")
        self.assertEqual(other.call("system/candidates")["routes"][0]["split"][1]["cost"]["polls"], 0)
        self.assertEqual(experiment_of(self.broker), reports[0])

        self.reload_with_arm_b(other, "mended")
        eventually(lambda: experiment_of(other)["serving"] == "b")

    def test_a_broker_learns_whether_the_others_together_gain_by_arm_b(self):
        self.start_broker("")

        def others_gain(process, gains):
            return self.broker.sql(f"select queen.exchange_gains_v1('{process:032}', 'route', '{{g,h}}', '{gains}')")

        self.assertEqual(others_gain(1, "{5,-5}").split(), ["f", "f"])
        self.assertEqual(others_gain(2, "{-9,1}").split(), ["t", "f"])
        self.assertEqual(others_gain(1, "{5,-5}").split(), ["f", "t"])

    def test_deleting_the_tenant_removes_its_names_and_keeps_the_stop(self):
        tenant = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
        self.start_broker("")
        self.broker.sql(f"select queen.stop_experiment_v1('route', '{tenant}', 'q', 'acme waits', false)")
        self.broker.sql(f"select queen.tenant_purge_v1('{tenant}', '')")
        self.assertEqual(self.broker.sql("select route, queue, reason from queen.experiment_stops_v1('{route}')"),
                         "route||")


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
