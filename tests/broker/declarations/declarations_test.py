"""The layers of a queue's options, and the declarations that follow the live workers."""
import shlex
import uuid

from declared import DEFAULTS, MINUTE, RETENTION, Declared, Json, worker_of
from harness import DAY, Queue
from support.checked_broker import CheckedBroker
from support.waiting import eventually

STRUCTURE = {"ordering": "partition", "ackMode": "individual", "keyed": True, "encryptionEnabled": True}


def setUpModule() -> None:
    global broker, clock
    broker, clock = Declared.start_broker()


class Layers(Declared):
    def test_a_replacing_configure_replaces_only_the_operators_values(self) -> None:
        for declare in self.declare, self.declare_once:
            self.setUp()
            declare({"encryptionEnabled": True, "retryLimit": 4})
            self.replace(retryLimit=1, ttl=60, maxRunning=3)
            response = self.replace(leaseTime=60)
            self.assertEqual((response["reset"], response["unsetOptions"]), ({"retryLimit": 1, "ttl": 60}, []))
            declare({"encryptionEnabled": True, "retryLimit": 4})
            self.assert_options(encryptionEnabled=True, retryLimit=4, leaseTime=60, retryDelay=5000, maxRunning=3)
            self.assert_has(response["optionSources"], leaseTime={"source": "operator", "resetsTo": 30},
                            retryLimit={"source": "declaration"}, ackMode={"source": "default"})

    def test_queenctl_shows_the_layers_and_resets_an_option(self) -> None:
        self.declare({"maxRunning": 20, "encryptionEnabled": True})
        self.queue.configure(maxRunning=1, leaseTime=99)
        self.assertRegex(broker.ctl("queues", "show", self.queue.name).stdout,
                         r"maxRunning +1 \(set by an operator; resets to 20\)")
        self.assertRegex(broker.ctl("queues", "configure", self.queue.name, "--reset", "maxRunning").stdout,
                         r"maxRunning +20 \(declared\)")
        self.assertEqual(broker.ctl("queues", "configure", self.queue.name, "--replace").stderr.splitlines()[1:],
                         ["  leaseTime: 99 -> 30"])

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
                                           worker=worker_of(options), options=options), 400)
            self.assertEqual(self.declare({"maxRunning": 1}), "current")
            self.assertIn(text, self.problems()["failed"])
        self.assertEqual((self.declare({"rate": "1/s"}), self.problems()), ("current", {}))

    def test_only_a_change_is_audited(self) -> None:
        self.keep_declaring({"maxRunning": 1})
        self.assertEqual(sum("/declarations" in line and self.queue.name in line
                             for line in broker.log().splitlines()), 1)

    def test_a_late_declaration_does_not_make_a_stopped_worker_live(self) -> None:
        worker = str(uuid.uuid4())
        self.declare({"maxRunning": 2})
        self.declare({"maxRunning": 200}, worker=worker)
        self.stop(worker)
        self.declare({"maxRunning": 200}, worker=worker)
        self.assertEqual(self.declare({"maxRunning": 2}), "current")

    def test_a_second_program_with_the_apps_name_lifts_a_limit_only_while_it_runs(self) -> None:
        second = str(uuid.uuid4())
        self.declare({"maxRunning": 2})
        self.declare(None, worker=second)
        self.declare({"maxRunning": 2})
        self.assertRegex(self.problems()["waiting"], "different App names.*maxRunning is 0 instead of 2")
        self.stop(second)
        self.assertEqual((self.declare({"maxRunning": 2}), self.problems()), ("current", {}))
        self.assert_options(maxRunning=2)

    def test_a_program_that_declares_once_switches_encryption_off_only_by_saying_so(self) -> None:
        self.declare_once({"encryptionEnabled": True})
        self.declare_once({})
        self.assert_options(encryptionEnabled=True)
        self.declare_once({"encryptionEnabled": False})
        self.assert_options(encryptionEnabled=False)
        self.declare({"encryptionEnabled": True})
        self.declare_once({"encryptionEnabled": False})
        self.assert_options(encryptionEnabled=True)


class Differences(Declared):
    def resolve(self, text: str, options: Json | None, **fields: object) -> None:
        """The worker and `why` report the difference, and their command removes it."""
        self.declare(options, **fields)
        self.assertIn(text, self.detail)
        self.assertIn(self.detail, broker.ctl("why", self.queue.name).stdout)
        result = broker.ctl(*shlex.split(self.detail.split("`")[-2])[1:])
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual((self.declare(options, **fields), self.detail, self.problems()), ("current", "", {}))

    def test_an_operators_values(self) -> None:
        options = {"maxRunning": 20, "rate": "9/s"}
        self.declare(options)
        self.queue.configure(maxRunning=1, rate="1/s", leaseTime=99)
        self.resolve("maxRunning is 1 (set by an operator) instead of 20", options)
        self.assert_options(**options, leaseTime=99)

    def test_the_deleted_line_of_an_app_without_a_name(self) -> None:
        self.declare({"rate": "1/m", "ttl": 60, "weights": {"a": 2}}, None)
        self.resolve('rate is "1/m" (declared by other code) instead of not set', None, owner=None)
        self.assert_options(rate="", weights={})

    def test_a_rollback_of_the_structure(self) -> None:
        for older in {}, {"ordering": "none", "encryptionEnabled": False}:
            self.setUp()
            self.declare(older)
            self.declare(STRUCTURE)
            self.keep_declaring(older)
            self.resolve('ordering is "partition" (declared by other code) instead of "none"', older)

    def test_a_new_limit_after_a_rollback_leaves_encryption_on(self) -> None:
        for owner in "renamed", "shop":
            self.setUp()
            self.declare({"encryptionEnabled": False})
            self.declare({"encryptionEnabled": True})
            self.keep_declaring({"encryptionEnabled": False})
            self.keep_declaring(options := {"encryptionEnabled": False, "maxRunning": 5}, owner)
            self.assert_options(encryptionEnabled=True, maxRunning=5)
        self.resolve("encryptionEnabled stays on", options)
        self.assert_options(encryptionEnabled=False)

    def test_defaults_that_came_too_late(self) -> None:
        for use in lambda: self.replace(ordering="none"), lambda: self.queue.start(None):
            self.setUp()
            use()
            self.resolve("retryDelay is not set instead of 5000, retryLimit is 3 instead of 9", None)
            self.assert_options(**DEFAULTS)

    def test_a_named_group_keeps_its_cumulative_acks(self) -> None:
        ordered = {"ordering": "partition"}
        self.declare_once(ordered)
        self.queue.push(None)
        self.queue.take(consumerGroup="audit")
        self.resolve('ackMode is "cumulative" (consumer groups may rely on it)', ordered,
                     defaults=DEFAULTS | {"ackMode": "individual"})

    def test_the_options_name_a_group_that_keeps_the_acks_by_popping_one_partition(self) -> None:
        self.queue.push(None)
        broker.get(f"/pop/queue/{self.queue.name}/partition/Default", consumerGroup="audit", subscriptionMode="all")
        self.declare({"ordering": "partition"}, defaults=DEFAULTS | {"ackMode": "individual"})
        self.assert_options(ackMode="cumulative")
        self.assertEqual(broker.get(self.queue.path + "/options")["consumerGroups"], ["audit"])

    def test_the_command_quotes_names_and_values(self) -> None:
        self.queue = Queue(broker, f"it's$(x);{self.queue.name}")
        self.declare({})
        self.resolve("needs the role", {"weights": {"it's a *": 2}}, role="produce-consume")

    def test_a_difference_ends_with_its_worker(self) -> None:
        self.replace()
        self.declare(None, worker=(worker := str(uuid.uuid4())))
        self.assertEqual(list(self.problems()), ["differs"])
        self.stop(worker)
        self.assertEqual(self.problems(), {})


class Warnings(Declared):
    def restore(self, text: str) -> None:
        """Runs the command in the only warning."""
        [warning] = self.warnings
        self.assertIn(text, warning)
        result = broker.ctl(*shlex.split(warning.split("`")[-2])[1:])
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_an_operators_value_outlasts_a_new_version_with_a_value_that_was_seen_before(self) -> None:
        self.declare({"maxRunning": 20})
        self.declare({"maxRunning": 200})
        self.queue.configure(maxRunning=1)
        self.keep_declaring({"maxRunning": 20})
        self.declare({"maxRunning": 200, "leaseTime": 45})
        self.assert_options(maxRunning=1, leaseTime=45)
        self.assertEqual(self.warnings, [])

    def test_the_end_of_an_operators_value_or_of_encryption(self) -> None:
        for declare in self.declare, self.declare_once:
            for before, merged, after, text in [
                    ({"maxRunning": 20}, {"maxRunning": 1}, {"maxRunning": 200}, "maxRunning was 1 and is now 200"),
                    ({"maxRunning": 20}, {"maxRunning": 1}, {"maxRunning": 1}, "maxRunning is still 1"),
                    ({"encryptionEnabled": True}, {}, {"encryptionEnabled": False}, "switched encryption off"),
                    ({}, {"encryptionEnabled": True}, {"encryptionEnabled": False}, "switched encryption off")]:
                self.setUp()
                declare(before)
                self.assertEqual(self.warnings, [])
                self.queue.configure(**merged)
                declare(after)
                self.restore(text)
                declare(after)
                self.assert_options(**before | merged)
                self.assertEqual(self.warnings, [])

    def test_a_producer_that_brings_a_deleted_queue_back_without_encryption(self) -> None:
        self.declare_once(None, encryptionEnabled=True)
        broker.native("DELETE", self.queue.path)
        self.declare_once(None)
        self.restore("switched encryption off")
        self.assert_options(encryptionEnabled=True)

    def test_the_defaults_that_the_first_worker_gives_to_a_configured_queue(self) -> None:
        defaults = DEFAULTS | {"retentionEnabled": True}
        self.queue.configure(ordering="none", maxRunning=5)
        self.declare({"retryLimit": 4}, defaults=defaults)
        self.restore("leaseTime was 300 and is now 30, retentionEnabled was false and is now true, "
                     "retryDelay was not set and is now 5000; ")
        self.declare({"retryLimit": 4}, defaults=defaults)
        self.assert_options(leaseTime=300, retentionEnabled=False, retryDelay=0, retryLimit=4, maxRunning=5)
        self.assertEqual((self.warnings, self.detail), ([], ""))

    def test_a_schedule_that_is_older_than_the_encryption_unless_its_worker_sets_it_again(self) -> None:
        self.declare({})
        self.schedule("@yearly")
        self.timer["timerKey"] = "task:digest:7"
        self.set_timer("@yearly")
        self.declare({})
        self.assertEqual(self.warnings, [])
        self.declare({"encryptionEnabled": True})
        self.assertRegex(str(self.warnings), "task:digest:7 .* readable")
        self.set_timer("@yearly")
        self.declare({"encryptionEnabled": True})
        self.assertEqual(self.warnings, [])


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

    def test_an_app_without_options_leaves_those_of_a_producer(self) -> None:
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

    def test_retention_is_switched_on_only_for_a_queue_of_tasks(self) -> None:
        retention = {"retentionEnabled": True, "completedRetentionSeconds": 60}
        for options in None, {"retryLimit": 1}, {"encryptionEnabled": True}:
            for tasks in [], ["a", "b"], ["a", None], [None]:
                with self.subTest(options=options, tasks=tasks):
                    self.setUp()
                    if options:
                        self.queue.configure(**options)
                    for task in tasks:
                        self.queue.push(None, **({"taskName": task} if task else {}))
                    for _ in range(2):
                        self.declare(None, defaults=DEFAULTS | retention)
                    self.assert_options(retentionEnabled=all(tasks), leaseTime=30)
                    self.queue.pop()
                    self.declare(None, defaults=DEFAULTS | retention)
                    self.assert_options(retentionEnabled=all(tasks))
                    self.assertEqual("retentionEnabled is false" in self.detail, not all(tasks))

    def test_a_queue_that_was_configured_or_consumed_stays(self) -> None:
        for use in (lambda queue: queue.configure(retryLimit=3), Queue.take, Queue.pop,
                    lambda queue: queue.take(consumerGroup="g")):
            self.setUp()
            self.queue.push(None)
            use(self.queue)
            self.declare(None)
            self.assert_options(ordering="partition", retryLimit=3)

    def test_only_the_options_that_an_operator_has_named_are_the_operators(self) -> None:
        for mode, role, retries in ("merge", "admin", 9), ("merge", "produce-consume", 3), ("replace", "admin", 3):
            self.setUp()
            named = {"ordering": "none", "maxRunning": 5, "leaseTime": 300}
            broker.post("/configure", queue=self.queue.name, mode=mode, options=named)
            self.declare_once(None)
            for _ in range(2):
                sources = broker.get(self.queue.path + "/options")["optionSources"]
                self.assertEqual({name for name in sources if sources[name]["source"] == "operator"}, set(named))
                self.declare(None, role=role)
            self.assert_options(**named, retryLimit=retries)
            self.assertEqual("retryLimit is 3" in self.detail, retries == 3)
            reset = broker.ctl("queues", "configure", self.queue.name, "--replace").stderr
            self.assertEqual("retryLimit: 3 -> 9" in reset, retries == 3)


class Streams(Declared):
    def as_worker(self, **options: object) -> None:
        self.assertEqual(self.declare(options, defaults={"ackMode": "individual"}), "current")
        self.assertEqual((self.detail, self.warnings), ("", []))

    def as_producer(self, **options: object) -> None:
        broker.post("/configure", queue=self.queue.name, mode="declare", defaults={"weights": {}}, options=options)

    def assert_leases(self, stored: int, of_workers: int) -> None:
        found = broker.get(self.queue.path + "/options")
        self.assertEqual((found["options"]["leaseTime"], found["workerLeaseTime"]), (stored, of_workers))

    def test_a_stream_returns_to_the_lease_with_which_it_was_created(self) -> None:
        for create, lease in (self.as_worker, 300), (self.as_producer, 300), (lambda: self.queue.push(None), 60):
            self.setUp()
            create()
            self.assert_leases(lease, 60)
            self.as_producer()
            self.as_worker(leaseTime=9)
            self.assert_leases(9, 9)
            self.as_worker(retryLimit=2)
            self.assert_leases(lease, 60)
            self.assert_has(self.replace(leaseTime=5)["optionSources"]["leaseTime"], resetsTo=lease)
            self.assert_leases(5, 5)

    def test_workers_keep_to_a_lease_that_someone_has_set_to_the_default(self) -> None:
        for create in self.as_worker, self.as_producer:
            for change in create, self.replace:
                self.setUp()
                create()
                change(leaseTime=300)
                self.assert_leases(300, 300)

    def test_a_deleted_stream_that_a_push_brings_back_has_the_lease_of_a_push(self) -> None:
        self.as_worker(retryLimit=2)
        broker.native("DELETE", self.queue.path)
        self.queue.push(None)
        self.assert_options(retryLimit=2)
        self.assert_leases(60, 60)

    def test_an_existing_queue_keeps_its_lease_without_a_warning(self) -> None:
        self.replace(retryLimit=1)
        self.as_worker(maxDeliveries=5)
        self.as_producer(maxDeliveries=6)
        self.assert_leases(300, 300)

    def test_a_stream_that_an_earlier_schema_has_created_keeps_its_lease(self) -> None:
        self.as_worker(retryLimit=2)
        broker.sql(f"update queen.queue_declarations set created_queue = null where name = '{self.queue.name}'")
        self.as_producer(retryLimit=4)
        self.as_worker(retryLimit=5)
        self.assert_leases(300, 300)

    def test_tasks_that_come_later_bring_their_own_default(self) -> None:
        for create in self.as_worker, self.as_producer:
            self.setUp()
            create()
            self.declare(None)
            self.assertIn("leaseTime is 300 instead of 30", self.detail)
            self.replace()
            self.assert_leases(30, 30)


class Roles(Declared):
    def test_a_worker_without_the_role_blocks_no_deploy(self) -> None:
        for owner in "other", "shop":
            self.setUp()
            for options in {"maxRunning": 2}, {"maxRunning": 20}, {"maxRunning": 2}, {}:
                self.assertEqual(self.declare(options, worker=(worker := str(uuid.uuid4()))), "current")
                self.assert_options(maxRunning=options.get("maxRunning", 0))
                self.stop(worker)
                self.assertIn(self.declare({**options, "leaseTime": 30}, owner, "produce-consume",
                                           retentionMs=365 * DAY), ("current", "waiting"))

    def test_a_worker_without_the_role_does_not_end_an_operators_value(self) -> None:
        self.declare({"maxRunning": 20})
        self.queue.configure(maxRunning=1)
        self.declare({"maxRunning": 1}, role="produce-consume")
        self.declare({"maxRunning": 20})
        self.assert_options(maxRunning=1)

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
        self.declare(None, "third", "produce-consume", defaults=DEFAULTS | {"windowBuffer": 9})
        self.replace()
        self.declare(None)
        self.assert_options(rate="", windowBuffer=0)

    def test_invalid_and_forbidden_requests(self) -> None:
        limited = broker.using(queues=[self.queue.name])
        for caller, body, status in [
                (broker, {"queue": ""}, 400), (broker, {"owner": ""}, 400), (broker, {"retentionMs": 0}, 400),
                (broker, {"options": []}, 400), (broker, {"option": {}}, 400), (broker.using("write-only"), {}, 403),
                (limited, {"queue": "other"}, 403), (limited, {"options": {"redriveQueue": "other"}}, 403),
                (limited, {"defaults": {"namespace": "other"}}, 403), (broker, {"worker": "me"}, 400),
                (broker, {"worker": None}, 400), (broker, {"worker": None, "stopped": True}, 400)]:
            request = {"queue": self.queue.name, "worker": worker_of(None), **body}
            self.assertEqual(caller.call("POST", "/declarations", request)[0], status, body)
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
        self.assertEqual(producer.status("POST", "/timers/declare", retentionMs=1, worker=worker_of(None)), 403)
        self.assert_has(broker.get("/schedules", queue=self.queue.name)["schedules"][0],
                        owner=self.queue.name, cron="@yearly")


class Schedules(Declared):
    def test_a_write_before_the_confirmation_is_noticed(self) -> None:
        message_id = self.set_timer("@yearly")
        self.set_timer("@monthly")
        self.assertEqual(self.declare_timer("@yearly", messageId=message_id)["missing"], [self.timer])

    def test_the_runs_of_a_schedule_that_is_older_than_the_encryption_are_encrypted(self) -> None:
        self.declare({})
        self.set_timer("@yearly")
        self.declare({"encryptionEnabled": True})
        broker.native("POST", f"/schedules/{self.queue.name}/run/schedule:bill")
        broker.sql(f"update queen.log_timers set deliver_at = queen._clock() where queue = '{self.queue.name}'")
        eventually(lambda: broker.pending(self.queue.name) == 2)
        self.assertEqual([self.queue.take(consumerGroup="g", subscriptionMode="all")["data"] for _ in range(2)], [1, 1])
        keyless = CheckedBroker(beside=broker)
        self.addCleanup(keyless.stop)
        stored = keyless.call("GET", f"/messages?queue={self.queue.name}")[1]["messages"]
        self.assertEqual([each.get("undecryptable") for each in stored], [True, True])

    def test_cancelling_a_declared_schedule_points_to_pausing_it(self) -> None:
        self.schedule("@yearly")
        self.assertIn("queenctl schedules pause", broker.ctl("timers", "cancel", *self.timer.values()).stderr)
        self.assertEqual(self.crons(), [])

    def deploy(self, key: str, payload: str) -> str:
        """Starts a worker with one schedule of the task `bill`, and returns its id."""
        self.timer["timerKey"], worker = key, str(uuid.uuid4())
        if self.declare_timer(key, worker)["missing"]:
            operation = self.operation("* * * * *", taskName="bill", payload=payload, txn=key)
            [result] = broker.native("POST", "/timers", operation)["results"]
            self.declare_timer(key, worker, messageId=result["messageId"])
        return worker

    def test_a_renamed_schedule_waits_and_catches_up_unless_its_call_has_fired(self) -> None:
        for payload, runs in ("MQ==", 1), ("Mg==", 2):
            self.setUp()
            overdue = ("select count(*) from queen.log_timers "
                       f"where queue = '{self.queue.name}' and deliver_at <= queen._clock()")
            self.stop(self.deploy("schedule:old", "MQ=="))
            worker = self.deploy("schedule:new", payload)
            clock.advance_with_heartbeats(MINUTE)
            eventually(lambda: broker.sql(overdue) == "0")
            self.assertEqual(broker.pending(self.queue.name), 1)
            self.stop(worker)
            self.deploy("schedule:old", "MQ==")
            eventually(lambda: broker.sql(overdue) == "0")
            self.assertEqual(broker.pending(self.queue.name), runs)

    def test_a_removed_schedule_returns_once_the_workers_without_it_have_stopped(self) -> None:
        self.schedule("@yearly")
        clock.advance_with_heartbeats(RETENTION + 1)
        self.declare_timers([], worker=(worker := str(uuid.uuid4())), removeAfterMs=RETENTION)
        self.schedule("@yearly")
        self.assertEqual(self.crons(), [])
        self.declare_timers([], worker=worker, stopped=True)
        self.schedule("@yearly")
        self.assertEqual(self.crons(), ["@yearly"])

    def test_a_removed_schedule_returns_only_with_a_rollback(self) -> None:
        self.schedule("@yearly")
        clock.advance(RETENTION + 1)
        self.declare_timers([], worker=worker_of(None), removeAfterMs=RETENTION)
        for _ in range(6):
            self.assertEqual(self.crons(), [])
            self.schedule("@yearly")
            clock.advance(MINUTE)
        self.assertEqual(self.crons(), ["@yearly"])
