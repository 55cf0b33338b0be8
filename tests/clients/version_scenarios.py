"""A library checks its broker's version, and options and schedules follow the live workers."""
import itertools
import os
import random
import runpy
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

from harness.broker import KEY, Broker
from harness.proxy import Proxy
from harness.scenario import PREVIOUS, Driver, Scenario, calls, released_libraries, steps
from queen_broker import __version__
from support.runner import slow
from support.tokens import SECRET, token
from support.seeds import SEED
from support.waiting import eventually

MAJOR, MINOR, PATCH = map(int, __version__.split("."))
TOO_LOW = f"{MAJOR}.{MINOR - 1}.{PATCH + 1}" if MINOR else f"{MAJOR - 1}.99.0"
NO_ROUTE = (404, {}, {"error": "not found", "code": "no_such_route"})
QUICK = {"QUEEN_SCHEDULE_RETENTION": "2"}
LIMITS = [{"running": 20, "rate": "9/s"}, {"running": 2}, {"rate": "5/s"}]
RELEASED_WORKER = """
import sys
from queen_broker import App, Limit
app = App(sys.argv[1], name=sys.argv[2])
app.queue(sys.argv[2], limit=Limit(running=77))
@app.task(queue=sys.argv[2])
def step(): pass
step.schedule(name="bill", cron="@yearly")
app.work(drain=True)
"""


def cron(version: int) -> str:
    return f"{version} 0 29 2 *"


class BrokerVersion(Scenario):
    def posing_as(self, version: str | None) -> Proxy:
        """A proxy that reports this version, or that lacks the route."""
        proxy = self.proxy()
        capabilities = (200, {}, self.broker.call("capabilities") | {"version": version})
        proxy.inject("capabilities", itertools.repeat(capabilities if version else NO_ROUTE))
        return proxy

    def refusal(self, proxy: Proxy, version: str | None) -> str:
        finding = f"has version {version}" if version else "does not report its version"
        return (f"queen-broker {__version__} needs a broker of version {MAJOR}.{MINOR} or later, "
                f"but {proxy.url} {finding}; upgrade the brokers first")

    def routes(self, proxy: Proxy) -> list[str]:
        return [route for route, _ in proxy.requests]

    def assert_one_check_came_first(self, proxy: Proxy) -> None:
        routes = self.routes(proxy)
        self.assertEqual((routes[0], routes.count("capabilities")), ("capabilities", 1), routes)

    def test_concurrent_first_calls_and_later_ones_share_one_check(self) -> None:
        driver = self.driver(via=(proxy := self.proxy()), track=True)
        driver.send([*calls(range(20)), {"queue": f"{self.queue} other", "payload": 1}])
        driver.send(calls([20], jobId="j"))
        self.assertEqual(driver.state("j"), "waiting")
        self.assertEqual(self.broker.depth(self.queue), (21, 0))
        self.assert_one_check_came_first(proxy)

    def test_a_worker_that_runs_and_enqueues_jobs_checks_once(self) -> None:
        self.create_queue(leaseTime=3)
        self.broker.enqueue(self.queue, steps([0], gate="go"))
        worker = self.worker(via=(proxy := self.proxy()), onFailure=True,
                             schedules=[{"name": "bill", "args": {"n": 0}, "cron": cron(0)}])
        worker.send(calls(range(1, 20)))
        eventually(lambda: "lease" in self.routes(proxy))
        worker.open("go")
        self.assert_each_ran_once(range(20))
        worker.stop()
        self.assert_one_check_came_first(proxy)

    def test_a_call_fails_before_it_sends_anything_else(self) -> None:
        for version in TOO_LOW, None:
            with self.subTest(version):
                driver = self.driver(via=(proxy := self.posing_as(version)))
                outcomes = [*driver.send([*calls(range(3)), {"queue": self.queue, "payload": 1}]),
                            driver.job("status", "j"),
                            driver.call(queueObject=self.queue, method="purge")]
                self.assertEqual([each.get("text") for each in outcomes],
                                 [self.refusal(proxy, version)] * 6)
                self.assertEqual(set(self.routes(proxy)), {"capabilities"})

    def test_a_worker_ends_with_that_one_error(self) -> None:
        for version in TOO_LOW, None:
            with self.subTest(version):
                proxy = self.posing_as(version)
                worker = self.worker(via=proxy, tasks=[self.queue, f"{self.queue} other"],
                                     defaultLog=True, stderr=subprocess.PIPE)
                self.assertEqual(worker.exit_status(), 1)
                output = worker.process.stderr.read()
                self.assertEqual(output.count(self.refusal(proxy, version)), 1, output)
                self.assertEqual(set(self.routes(proxy)), {"capabilities"})

    def test_a_failed_check_is_not_remembered(self) -> None:
        driver = self.driver(via=(proxy := self.posing_as(TOO_LOW)))
        self.assertEqual(driver.send(calls([0]))[0].get("text"), self.refusal(proxy, TOO_LOW))
        proxy.inject("capabilities", [])
        self.assertNotIn("error", driver.send(calls([1]))[0])
        self.assertEqual([each["data"]["args"] for each in self.broker.take(self.queue)],
                         steps([1]))

    def test_any_patch_and_every_later_version_are_accepted(self) -> None:
        # As text, the third would come before the library's own version.
        for version in (f"{MAJOR}.{MINOR}.0", f"{MAJOR}.{MINOR + 1}.0",
                        f"{MAJOR}.{10 ** len(str(MINOR))}.0", f"{MAJOR + 1}.0.0"):
            with self.subTest(version):
                driver = self.driver(via=(proxy := self.posing_as(version)))
                self.assertNotIn("error", driver.send(calls([0]))[0])
                self.assert_one_check_came_first(proxy)

    def test_an_enqueue_in_a_transaction_works_while_no_broker_responds(self) -> None:
        (proxy := self.proxy()).is_down = True
        [sent] = self.driver(via=proxy).send(calls([0]), database=self.broker.database, commit=True)
        self.assertNotIn("error", sent)
        self.assertEqual([each["transactionId"] for each in self.broker.take(self.queue)],
                         [sent["id"]])


class Versions(Scenario):
    def start(self, version: int, **settings: Any) -> Driver:
        options = {"limit": LIMITS[version], "leaseTime": 45, "encryptionEnabled": True}
        return self.worker(name=self.queue, queues={self.queue: options}, **settings,
                           schedules=[{"name": "bill", "args": {"n": 0}, "cron": cron(version)}])

    def counts(self, version: int, lease: int = 45) -> bool:
        """Whether the broker has this version's schedule and options."""
        if [each["cron"] for each in self.broker.timers(self.queue)] != [cron(version)]:
            return False
        options, limit = self.broker.options(self.queue), LIMITS[version]
        self.assertTrue(options["encryptionEnabled"])
        return (options["maxRunning"], options["rate"], options["leaseTime"]) == (
            limit.get("running", 0), limit.get("rate", ""), lease)

    def deploy_at_random(self, rounds: int, operator: Broker,
                         disturb: Callable[[], object] = lambda: None) -> None:
        choose = random.Random(SEED)
        running, lease = {}, None
        for version in [0, 1, 2, 2, *choose.choices(range(3), k=rounds)]:
            if version not in running:
                running[version] = self.start(version, env=QUICK)
            elif len(running) > 1:
                running.pop(version).kill()
            eventually(lambda: self.counts(max(running), lease or 45))
            lease = choose.choice([None, 60, 90])
            operator.configure(self.queue, leaseTime=lease)
            disturb()
            eventually(lambda: self.counts(max(running), lease or 45))

    def test_three_versions_and_an_operator(self) -> None:
        self.deploy_at_random(3, self.broker)

    @slow
    def test_three_versions_beside_the_previous_release(self) -> None:
        previous = runpy.run_path(str(Path(__file__).parents[1] / "packaging/previous.py"))
        library = released_libraries(PREVIOUS) / "python/src"
        with mock.patch.dict(os.environ, QUEEND=previous["broker"]()):
            old = self.broker = Broker(KEY)
        self.addCleanup(old.close)
        first = self.start(0, env=QUICK, released=PREVIOUS)  # before the database is upgraded
        eventually(lambda: self.counts(0))
        first.stop()
        before = {**old.options(self.queue), "ttl": 0}  # that release reports 3600 for no ttl
        self.broker = self.second_broker(KEY)
        self.assertLessEqual(before.items(), self.broker.options(self.queue).items())

        urls = itertools.cycle([self.broker.url, old.url])

        def run_released_worker() -> None:
            subprocess.run([sys.executable, "-c", RELEASED_WORKER, next(urls), self.queue],
                           check=True, env={**os.environ, **QUICK, "PYTHONPATH": str(library)})

        self.deploy_at_random(8, old, run_released_worker)
        self.assertEqual(old.ignored_fields(), [])

    def test_an_old_worker_that_restarts_changes_nothing_and_works(self) -> None:
        self.assertEqual(self.start(0, work={"drain": True}).exit_status(), 0)
        newer = self.start(1)
        self.events.wait_for_log("consuming", 2)
        newer.kill()
        self.broker.enqueue(self.queue, steps([0]))
        self.assertEqual(self.start(0, work={"drain": True}).exit_status(), 0)
        self.events.wait_for_log("older version", 2)
        self.assert_each_ran_once([0])
        self.assertTrue(self.counts(1))

    def test_code_that_is_changed_back_applies_before_the_first_job(self) -> None:
        proxy, applied = self.proxy(), []
        for n, version in enumerate([0, 1, 0, 2, 1]):
            proxy.inject("pop", [lambda _, wanted=version: applied.append(self.counts(wanted))])
            self.broker.enqueue(self.queue, steps([n]))
            worker = self.start(version, via=proxy, work={"drain": version == 2})
            self.events.wait("end", n + 1)
            if version != 2:
                worker.stop()
            self.assertEqual(worker.exit_status(), 0)
        self.assertEqual(applied, [True] * 5)

    @slow
    def test_jobs_run_while_the_broker_takes_no_timer(self) -> None:
        proxy = self.proxy()
        proxy.inject("timers", itertools.repeat((503, {}, {})))
        self.broker.enqueue(self.queue, steps([0]))
        worker = self.start(0, via=proxy)
        self.assert_each_ran_once([0])
        worker.stop()

    def test_a_worker_logs_a_value_that_stays_with_its_command(self) -> None:
        for queues in {self.queue: {"limit": {"rate": "1/m"}}}, {}:
            self.assertEqual(self.worker(queues=queues, work={"drain": True}).exit_status(), 0)
        self.events.wait_for_log(f"`queenctl queues configure '{self.queue}' rate=`")

    @slow
    def test_the_time_in_which_the_broker_is_down_is_not_silence(self) -> None:
        self.broker = Broker(KEY, durable=True)
        self.addCleanup(self.broker.close)
        for version in 0, 1:
            worker = self.start(version)
            self.events.wait_for_log("consuming", version + 1)
            worker.kill()
        self.broker.kill()
        for table in "brokers", "declaring_workers":
            self.broker.sql(f"update queen.{table} set seen_at = seen_at - interval '1 hour'")
        self.broker.start()
        self.assertEqual(self.start(0, work={"drain": True}).exit_status(), 0)
        self.assertTrue(self.counts(1))

    def test_a_limit_leaves_with_its_line_also_if_the_queue_leaves_the_code(self) -> None:
        queues = self.queue, f"{self.queue} gone", f"{self.queue} idle"
        limited = {"limit": {"rate": "1/s"}}
        old = self.worker(name=self.queue, tasks=queues, queues=dict.fromkeys(queues, limited))
        self.events.wait_for_log("consuming", 3)
        old.kill()
        self.worker(name=self.queue, env=QUICK, queues={queues[2]: limited},
                    work={"queues": [self.queue]})
        self.events.wait_for_log("removed the options")
        self.assertEqual([self.broker.options(each)["rate"] for each in queues], ["", "", "1/s"])

    def test_a_worker_adopts_a_pushed_queue(self) -> None:
        self.broker.enqueue(self.queue, steps([0]))
        self.worker(onFailure=True)
        self.assert_each_ran_once([0])
        options = self.broker.options(self.queue)
        self.assertEqual((options["ordering"], options["retryDelay"]), ("none", 5000))

    @slow
    def test_a_rate_that_the_role_cannot_lower_is_a_condition(self) -> None:
        self.create_queue(rate="9/s")
        secure = self.second_broker(f"auth: {{enabled: true, algorithm: HS256, secret: {SECRET}}}")
        self.worker(via=secure, env={"QUEEN_TOKEN": token(role="produce-consume")},
                    queues={self.queue: {"limit": {"rate": "1/s"}}})
        self.events.wait_for_log("consuming")
        report = self.broker.call(f"resources/queues/{self.escaped_queue}/conditions")
        self.assertIn("rate needs the role read-write", report["conditions"][0]["message"])


class ScheduleOptions(Scenario):
    def test_the_error_of_a_bad_cron_names_the_schedule_and_the_cause(self) -> None:
        for text, cause in [("30 2 * * * America/New_York", "time zone America/New_York"),
                            ("30 2 * * * *", "seconds"), ("61 * * * *", "not a valid minute")]:
            worker = self.worker(schedules=[{"name": "nightly", "args": {"n": 0}, "cron": text}],
                                 stderr=subprocess.PIPE)
            self.assertEqual(worker.exit_status(), 1)
            self.assertRegex(worker.process.stderr.read(), f"schedule nightly.*{cause}")

    def test_an_occurrence_expires_counting_from_its_time(self) -> None:
        self.worker(schedules=[
            {"name": "s", "args": {"n": 0}, "cron": cron(0), "expiresInMs": 3_600_000}])
        eventually(lambda: self.broker.timers(self.queue))
        self.broker.call(f"schedules/{self.escaped_queue}/run/schedule:s", b"{}")
        self.events.wait("end")
        timer = self.broker.call(f"timers/{self.escaped_queue}/schedule:s")
        self.broker.call("timers", [{  # an occurrence that fires after an outage
            "op": "schedule", "queue": self.queue, "timerKey": "late", "delayMs": 0,
            "txn": "s@2020-01-01T00:00:00.000Z", "payload": timer["payload"]}])
        [dead] = eventually(lambda: self.broker.dead_letters(self.queue))
        self.assertEqual(dead["errorType"], "Expired")
        self.assert_each_ran_once([0])
