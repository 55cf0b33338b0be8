"""The layers of a queue's options, and the declarations that follow the live workers."""
import os
import random
from typing import Any

from clock import Clock
from harness import Broker, Case, Queue, unique

DEFAULTS = {"ordering": "none", "retryLimit": 9, "leaseTime": 30, "retryDelay": 5000}
MINUTE = 60_000
RETENTION = 5 * MINUTE
STRUCTURE = {"ordering": "partition", "ackMode": "individual", "keyed": True, "encryptionEnabled": True}

Json = dict[str, Any]


def setUpModule() -> None:
    global broker, clock
    broker = Broker(f"encryption: {{key: '{'ab' * 32}'}}")
    clock = Clock(broker)


class Declared(Case):
    def setUp(self) -> None:
        self.queue = Queue(broker, unique())
        self.timer = {"queue": self.queue.name, "timerKey": "schedule:bill"}

    def declare(self, options: Json | None, owner: str | None = "shop", role: str = "admin", **defaults: object) -> str:
        return broker.using(role).post("/declarations", queue=self.queue.name, owner=owner, options=options,
                                       defaults=DEFAULTS | defaults)["status"]

    def keep_declaring(self, options: Json | None, owner: str | None = "shop") -> str:
        """Declares for one retention period, and returns the last status."""
        for _ in range(5):
            self.declare(options, owner)
            clock.advance(MINUTE)
        return self.declare(options, owner)

    def declare_once(self, options: Json | None, **defaults: object) -> None:
        """As a worker of 0.2.0, or without options as a producer."""
        broker.post("/configure", queue=self.queue.name, mode="declare", defaults=DEFAULTS | defaults, options=options)

    def replace(self, **options: object) -> Json:
        return broker.post("/configure", queue=self.queue.name, options=options)

    def assert_options(self, **expected: object) -> None:
        self.assert_has(broker.get(self.queue.path + "/options")["options"], **expected)

    def problems(self) -> dict[str, str]:
        return {reason.removeprefix("declaration_"): each["message"]
                for reason, each in self.queue.conditions().items() if reason.startswith("declaration_")}

    def operation(self, cron: str, **fields: object) -> list[Json]:
        return [{**self.timer, "op": "schedule", "cron": cron, "txn": "bill", "payload": "MQ==", **fields}]

    def set_timer(self, cron: str) -> str:
        return broker.native("POST", "/timers", self.operation(cron))["results"][0]["messageId"]

    def declare_timer(self, cron: str, **fields: object) -> Json:
        return broker.post("/timers/declare", owner=self.queue.name, retentionMs=RETENTION,
                           timers=[{**self.timer, "version": cron, **fields}])

    def schedule(self, cron: str) -> None:
        if self.declare_timer(cron)["missing"]:
            self.assertEqual(self.declare_timer(cron, messageId=self.set_timer(cron))["missing"], [])

    def crons(self) -> list[str]:
        return [each["cron"] for each in self.queue.timers()]


class Layers(Declared):
    def test_a_replacing_configure_replaces_only_the_operators_values(self) -> None:
        for declare in self.declare, self.declare_once:
            self.setUp()
            declare({"encryptionEnabled": True, "retryLimit": 4})
            self.replace(retryLimit=1, ttl=60, maxRunning=3)
            response = self.replace(leaseTime=60)
            self.assertEqual((response["reset"], response["unsetOptions"]), ({"retryLimit": 1, "ttl": 60}, ["ttl"]))
            declare({"encryptionEnabled": True, "retryLimit": 4})
            self.assert_options(encryptionEnabled=True, retryLimit=4, leaseTime=60, retryDelay=5000, maxRunning=3)
            self.assert_has(response["optionSources"], leaseTime={"source": "operator", "resetsTo": 30},
                            retryLimit={"source": "declaration"}, ackMode={"source": "default"})

    def test_queenctl_shows_the_layers_and_resets_an_option(self) -> None:
        self.declare({"maxRunning": 20, "encryptionEnabled": True})
        self.queue.configure(maxRunning=1, leaseTime=99)
        self.assertRegex(broker.ctl("queue", self.queue.name).stdout,
                         r"maxRunning +1 \(set by an operator; resets to 20\)")
        self.assertRegex(broker.ctl("configure", self.queue.name, "--reset", "maxRunning").stdout,
                         r"maxRunning +20 \(declared\)")
        self.assertEqual(broker.ctl("configure", self.queue.name).stderr.splitlines()[1:], ["  leaseTime: 99 -> 30"])

    def test_the_first_repetition_changes_no_value(self) -> None:
        self.queue.configure(retryLimit=1)
        self.declare_once({"leaseTime": 45, "ttl": 9})
        before = self.queue.configure(leaseTime=99)["options"]
        self.declare({"leaseTime": 45, "ttl": 9})
        self.assertEqual(self.queue.configure()["options"], before)

    def test_a_producers_defaults_do_not_keep_a_limit(self) -> None:
        self.declare_once(None, rate="1/s")
        self.declare({"rate": "1/s"})
        self.declare_once(None, rate="1/s")
        self.declare(None)
        self.assert_options(rate="")
        broker.native("DELETE", self.queue.path)
        self.declare_once(None, rate="1/s")
        self.assert_options(rate="", ordering="none")

    def test_a_deleted_queue_comes_back_as_the_current_version_declares_it(self) -> None:
        self.declare({"maxRunning": 20})
        self.declare({"maxRunning": 2})
        self.queue.configure(maxRunning=1)
        broker.native("DELETE", self.queue.path)
        self.assertEqual(self.declare({"maxRunning": 20}), "waiting")
        self.assert_options(maxRunning=2, ordering="none")


class Versions(Declared):
    def test_why_says_that_an_older_version_waits(self) -> None:
        for running in 20, 2, 20:
            self.declare({"maxRunning": running})
        self.assertIn("App shop: this older version waits", broker.ctl("why", self.queue.name).stdout)
        self.assertEqual((self.keep_declaring({"maxRunning": 20}), self.problems()), ("current", {}))

    def test_only_a_new_version_changes_the_structure(self) -> None:
        self.declare({"ordering": "none", "maxRunning": 1})
        self.declare({**STRUCTURE, "maxRunning": 2})
        self.declare_once({})
        self.assert_options(**STRUCTURE)
        self.assertEqual(self.keep_declaring({"ordering": "none", "maxRunning": 1}), "partial")
        self.assert_options(**STRUCTURE, maxRunning=1)
        self.assertIn("changes ordering", self.problems()["failed"])
        self.queue.configure(ordering="none")
        self.assertEqual(self.declare({"ordering": "none", "maxRunning": 1}), "current")
        self.declare({"encryptionEnabled": False})
        self.assert_options(encryptionEnabled=False)

    def test_an_invalid_version_is_a_condition_and_blocks_nothing(self) -> None:
        self.declare({"maxRunning": 1})
        for options, text in ({"rate": "often"}, "rate must"), ({"le\0se": 1}, "unknown option"):
            clock.advance(1)
            self.assertEqual(broker.status("POST", "/declarations", queue=self.queue.name, owner="shop",
                                           options=options), 400)
            self.assertEqual(self.declare({"maxRunning": 1}), "current")
            self.assertIn(text, self.problems()["failed"])
        self.assertEqual((self.declare({"rate": "1/s"}), self.problems()), ("current", {}))

    def test_only_a_change_is_audited(self) -> None:
        self.keep_declaring({"maxRunning": 1})
        self.assertEqual(sum("/declarations" in line and self.queue.name in line
                             for line in broker.log().splitlines()), 1)

    def test_random_deploys(self) -> None:
        """In each minute, every running worker declares once, unless there is an outage."""
        seed = int(os.environ.get("QUEEN_SEED", 1))
        choose = random.Random(seed)
        versions = [{"maxRunning": 20, "retryLimit": 1}, {"maxRunning": 2, "retryLimit": 1, "leaseTime": 9}, None]
        choose.shuffle(versions)
        minutes: dict[int, list[int]] = {}  # in which each has declared without a gap, by first appearance
        running, current, overrides, rollbacks = {0}, 0, {}, 0
        for now in range(200):
            clock.advance(MINUTE)
            running ^= {choose.randrange(3)} if now and choose.random() < 0.25 else set()
            for n in choose.sample(sorted(running), len(running)) if now % 40 < 34 else ():
                earlier = minutes.get(n, [now])
                minutes[n] = [*earlier, now] if now - earlier[-1] <= 2 else [now]
                newer = list(minutes)[list(minutes).index(n) + 1:]
                if current not in newer or now - max(minutes[n][0], *(minutes[each][-1] for each in newer)) >= 5:
                    rollbacks += current in newer
                    for name, _ in (versions[n] or {}).items() - (versions[current] or {}).items():
                        overrides.pop(name, None)
                    current = n
                if n == current and len(minutes) == 3 and choose.random() < 0.2:
                    self.declare_once({"maxRunning": 77, "rate": "1/s"})
                    self.set_timer("@yearly")
                self.assertEqual(self.declare(versions[n]), "current" if n == current else "waiting", (seed, now))
                self.schedule(f"{n} 0 29 2 *")
            change = {choose.choice(["maxRunning", "retryLimit", "leaseTime"]): choose.choice([None, 2, 50])}
            if (action := choose.random()) < 0.2:
                self.queue.configure(**change)
                overrides |= change
            elif action < 0.3:
                self.replace(**change)
                overrides = {"maxRunning": overrides.get("maxRunning"), **change}
            self.assert_options(**{**DEFAULTS, "maxRunning": 0, "rate": "", **(versions[current] or {}),
                                   **{name: value for name, value in overrides.items() if value}})
            self.assertEqual(self.crons(), [f"{current} 0 29 2 *"], (seed, now))
        self.assertGreater(rollbacks, 0)


class Owners(Declared):
    def test_an_app_removes_only_its_own_options_and_keeps_the_structure(self) -> None:
        for remove in lambda: self.declare(None), lambda: broker.native(
                "DELETE", f"/declarations/{self.queue.name}/shop"):
            self.setUp()
            self.declare({**STRUCTURE, "rate": "1/s"})
            self.declare({"maxRunning": 3}, "billing")
            self.declare(None, "reports")
            self.declare(None, None)
            self.assert_options(rate="1/s")
            remove()
            self.replace()
            self.assert_options(**STRUCTURE, rate="", maxRunning=3)

    def test_an_app_without_options_leaves_those_of_a_released_worker(self) -> None:
        for running in 1, 2:
            self.declare_once({"maxRunning": running})
            self.declare(None)
            self.assert_options(maxRunning=running)

    def test_the_stored_value_stays_until_one_of_two_apps_has_gone(self) -> None:
        self.declare({"maxRunning": 3})
        self.assertEqual(self.declare({"maxRunning": 5, "rate": "1/s"}, "store"), "conflict")
        self.assert_options(maxRunning=3, rate="1/s")
        self.assertIn("App store: it declares maxRunning as 5, and App shop as 3", self.problems()["conflict"])
        self.assertEqual(self.keep_declaring({"maxRunning": 5, "rate": "1/s"}, "store"), "current")
        self.assert_options(maxRunning=5)
        self.declare(None, "store")
        self.assert_options(maxRunning=0)


class Adoption(Declared):
    def test_a_pushed_queue_takes_the_defaults_of_its_first_worker(self) -> None:
        for partition, ordering in ("Default", "none"), ("acme", "partition"):
            self.setUp()
            self.queue.push(None, partition=partition)
            self.declare_once(None)
            self.assert_options(retryLimit=3)
            for _ in range(2):
                self.declare(None, role="produce-consume")
            self.assert_options(**DEFAULTS | {"ordering": ordering}, ackMode="individual")
            self.assertEqual(self.queue.take()["partition"], partition)

    def test_a_queue_that_was_configured_or_consumed_stays(self) -> None:
        for use in (lambda queue: queue.configure(retryLimit=3), Queue.take, Queue.pop,
                    lambda queue: queue.take(consumerGroup="g")):
            self.setUp()
            self.queue.push(None)
            use(self.queue)
            self.declare(None)
            self.assert_options(ordering="partition", retryLimit=3)


class Roles(Declared):
    def test_a_condition_names_the_role_until_an_operator_has_set_the_value(self) -> None:
        self.declare({"rate": "9/s"}, role="produce-consume")
        for options in None, {"rate": "1/s"}:
            self.assertEqual(self.declare(options, role="produce-consume"), "forbidden")
            self.assertIn("rate needs the role read-write", self.problems()["failed"])
            self.assert_options(rate="9/s")
        self.queue.configure(rate="1/s")
        self.assertEqual((self.declare({"rate": "1/s"}, role="produce-consume"), self.problems()), ("current", {}))

    def test_a_worker_without_the_role_leaves_no_value_for_others_to_apply(self) -> None:
        self.declare({"rate": "1/s"})
        self.declare({"rate": "9/s"}, "other", "produce-consume")
        self.declare(None, "third", "produce-consume", windowBuffer=9)
        self.replace()
        self.declare(None)
        self.assert_options(rate="", windowBuffer=0)

    def test_invalid_and_forbidden_requests(self) -> None:
        limited = broker.using(queues=[self.queue.name])
        for caller, body, status in [
                (broker, {"queue": ""}, 400), (broker, {"owner": ""}, 400), (broker, {"retentionMs": 0}, 400),
                (broker, {"options": []}, 400), (broker, {"option": {}}, 400), (broker.using("write-only"), {}, 403),
                (limited, {"queue": "other"}, 403), (limited, {"options": {"redriveQueue": "other"}}, 403),
                (limited, {"defaults": {"namespace": "other"}}, 403)]:
            self.assertEqual(caller.call("POST", "/declarations", {"queue": self.queue.name, **body})[0], status, body)
        self.assertEqual(broker.status("GET", self.queue.path), 404)

    def test_a_write_only_token_cannot_move_or_take_an_owned_schedule(self) -> None:
        self.schedule("@yearly")
        producer = broker.using("write-only")
        for operation, status in [(self.operation("@yearly"), 200), (self.operation("@daily"), 403),
                                  (self.operation("@yearly", timezone="Europe/Rome"), 403),
                                  (self.operation("@yearly", delayMs=MINUTE), 403)]:
            self.assertEqual(producer.call("POST", "/timers", operation)[0], status, operation)
        for owner, status in (self.queue.name, 200), ("other", 403):
            self.assertEqual(producer.status("POST", "/timers/declare", owner=owner, timers=[self.timer]), status)
        self.assertEqual(producer.status("POST", "/timers/declare", retentionMs=1), 403)
        self.assert_has(broker.get("/schedules", queue=self.queue.name)["schedules"][0],
                        owner=self.queue.name, cron="@yearly")


class Schedules(Declared):
    def test_a_write_before_the_confirmation_is_noticed(self) -> None:
        message_id = self.set_timer("@yearly")
        self.set_timer("@monthly")
        self.assertEqual(self.declare_timer("@yearly", messageId=message_id)["missing"], [self.timer])

    def test_a_removed_schedule_returns_only_with_a_rollback(self) -> None:
        self.schedule("@yearly")
        clock.advance(RETENTION + 1)
        broker.post("/timers/declare", owner=self.queue.name, retentionMs=RETENTION, removeAfterMs=RETENTION)
        for _ in range(6):
            self.assertEqual(self.crons(), [])
            self.schedule("@yearly")
            clock.advance(MINUTE)
        self.assertEqual(self.crons(), ["@yearly"])
