"""Enqueueing and pushing."""
import itertools
import subprocess
import tempfile
import uuid

from harness.proxy import LOSE
from harness.scenario import LANGUAGE, Scenario, calls
from support.broker import reserve_port
from support.runner import slow
from support.tokens import SECRET, token
from support.waiting import eventually


class Producing(Scenario):
    def stored(self, **request):
        return [each["data"]["args"]["n"] for each in self.broker.take(self.queue, **request)]

    def unreachable_url(self):
        reservation = self.enterContext(reserve_port())
        return f"http://127.0.0.1:{reservation.getsockname()[1]}"

    def test_concurrent_calls_share_requests_and_keep_their_order(self):
        proxy = self.proxy()
        self.driver(via=proxy).send(calls(range(1500)))
        self.assertEqual(self.stored(), list(range(1500)))
        self.assertLess(len(proxy.bodies("push")), 750)

    def test_a_new_task_queue_is_safe_and_an_existing_one_is_left_alone(self):
        existing = self.queue + "-existing"
        self.broker.configure(existing, leaseTime=7)
        before = self.broker.options(existing)
        self.driver(tasks=[self.queue, existing]).send(
            [{"args": {"n": 0}}, {"queue": existing, "payload": 1}])
        expected = {"ordering": "none", "leaseTime": 30, "retryLimit": 9, "maxDeliveries": 10,
                    "retryDelay": 5000, "retryBackoff": 2, "retryDelayMax": 3_600_000,
                    "retentionEnabled": True, "completedRetentionSeconds": 86_400}
        options = self.broker.options(self.queue)
        self.assertEqual({name: options[name] for name in expected}, expected)
        self.assertEqual(self.broker.options(existing), before)

    def test_a_queue_that_appears_during_its_creation_is_left_alone(self):
        self.broker.configure(self.queue, leaseTime=7)
        before = self.broker.options(self.queue)
        proxy = self.proxy()
        proxy.inject("resources", [(404, {}, {"error": "Queue not found", "code": "not_found"})])
        self.driver(via=proxy).send(calls([0]))
        self.assertNotEqual(proxy.bodies("configure"), [])
        self.assertEqual(self.broker.options(self.queue), before)

    def test_a_delayed_message_is_stored_once_also_after_it_has_fired(self):
        producer = self.driver()
        producer.send(calls([0], id="once", delayMs=1))
        eventually(lambda: self.broker.depth(self.queue) == (1, 0))
        self.assertTrue(producer.send(calls([0], id="once", delayMs=1))[0]["duplicate"])
        self.assertEqual((self.broker.timers(self.queue), self.stored()), ([], [0]))

    def test_id_partition_headers_and_delay_reach_the_broker(self):
        producer = self.driver()
        call = {"args": {"n": 0}, "id": "once", "partition": "p", "headers": {"a": [1]}}
        results = producer.send([call]) + producer.send([call])
        self.assertEqual([(each["id"], each["duplicate"]) for each in results],
                         [("once", False), ("once", True)])
        producer.send(calls([1], id="later", delayMs=3_600_000))
        [message] = self.broker.take(self.queue)
        self.assertEqual((message["partition"], message["headers"]), ("p", {"a": [1]}))
        self.assertEqual([timer["txn"] for timer in self.broker.timers(self.queue)], ["later"])

    def test_a_rejected_message_fails_only_its_own_call(self):
        batch = calls(range(20))
        batch[3]["partition"] = "p" * 300
        batch[11]["id"] = "control\x01"
        batch[17]["delayMs"] = 10**12
        results = self.driver().send(batch)
        self.assertEqual({each["index"]: each["error"] for each in results if "error" in each},
                         dict.fromkeys([3, 11, 17], "BrokerError"))
        self.assertEqual(self.stored(), [n for n in range(20) if n not in (3, 11, 17)])

    def test_lost_responses_and_temporary_errors_store_each_message_once(self):
        proxy = self.proxy()
        proxy.inject("configure", [LOSE])
        proxy.inject("push", [LOSE, (502, {}, "a proxy's page"), None, (429, {}, {}), LOSE])
        producer = self.driver(via=proxy)
        results = producer.send(calls(range(50))) + producer.send(calls(range(50, 100)))
        self.assertEqual([each for each in results if "error" in each], [])
        self.assertEqual(self.stored(), list(range(100)))

    def test_an_item_that_was_not_stored_fails_its_call(self):
        proxy = self.proxy()
        proxy.inject("push", [(201, {}, [{"index": 0, "status": "error", "error": "no space"}])])
        [result] = self.driver(via=proxy).send(calls([0]))
        self.assertIn("no space", result["text"])

    @slow
    def test_retry_after_is_obeyed_and_the_deadline_reports_the_cause(self):
        self.create_queue()
        proxy = self.proxy()
        full = {"error": "is full", "code": "queue_full"}
        proxy.inject("push", itertools.repeat((429, {"Retry-After": 3600}, full)))
        [result] = self.driver(via=proxy, pushTimeoutMs=500).send(calls([0]))
        self.assertEqual(result["error"], "UnavailableError")
        self.assertIn("is full", result["text"])
        self.assertEqual(len(proxy.bodies("push")), 1)

    @slow
    def test_the_buffer_is_bounded_while_the_broker_is_down(self):
        producer = self.driver(urls=[self.unreachable_url()], pushTimeoutMs=300, maxBufferBytes=10)
        for _ in range(2):  # a failure frees the buffer
            self.assertEqual([each["error"] for each in producer.send(calls(range(2)))],
                             ["UnavailableError", "BufferFullError"])

    def test_a_job_in_a_transaction_exists_only_after_the_commit(self):
        producer = self.driver()
        producer.send(calls([0]), database=self.broker.database, commit=False)
        [result] = producer.send(calls([1]), database=self.broker.database, commit=True)
        self.assertEqual([each["transactionId"] for each in self.broker.take(self.queue)],
                         [result["id"]])
        self.assertEqual(self.broker.options(self.queue)["ordering"], "none")

    @slow
    def test_a_transaction_needs_no_broker_and_keeps_the_tenant(self):
        tenant = str(uuid.uuid4())
        self.broker = self.second_broker("tenancy: {header: true, trusted_proxy: true}")
        self.driver(tenant=tenant).send(calls([0]))
        self.assertEqual(self.stored(headers={"x-queen-tenant": tenant}), [0])
        self.driver(tenant=tenant, urls=[self.unreachable_url()]).send(
            calls([1]), database=self.broker.database, commit=True)
        self.assertEqual(self.stored(headers={"x-queen-tenant": tenant}), [1])

    @slow
    def test_tls_and_a_token_that_is_refreshed(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=queen "
            "-addext subjectAltName=IP:127.0.0.1 -keyout key -out crt".split(),
            cwd=folder, check=True, capture_output=True)
        secure = self.second_broker(
            f"tls: {{certificate: 'file:{folder}/crt', key: 'file:{folder}/key'}}\n"
            f"auth: {{enabled: true, algorithm: HS256, secret: {SECRET}}}")
        self.create_queue()

        tokens = [token(role="write-only", exp=1), token(role="write-only")]
        producer = self.driver(via=secure, ca=f"{folder}/crt", tokens=tokens)
        distrustful = self.driver(via=secure, tokens=tokens, pushTimeoutMs=0)
        producer.send(calls(range(3)))
        self.assertIn("certificate", distrustful.send(calls([3]))[0]["text"])
        self.assertEqual(self.stored(), [0, 1, 2])

    def test_a_task_runs_in_the_other_language(self):
        text = "naïve 😀 \u2028"
        [result] = self.driver().send([{"args": {"n": text}, "headers": {"a": "b"}}])
        self.worker(language="typescript" if LANGUAGE == "python" else "python")
        [start] = self.events.wait("start")
        self.assertEqual((start["n"], start["id"], start["headers"], start["attempt"]),
                         (text, result["id"], {"a": "b"}, 1))


class TaskNames(Scenario):
    def test_an_untracked_job_names_its_task_unless_the_broker_would_reject_the_name(self) -> None:
        too_long = "x" * 256
        driver = self.driver(declare={too_long: {"queue": self.queue}})
        for route in ({}, {"database": self.broker.database, "commit": True}):
            for task, stored in (("step", "step"), (too_long, None)):
                driver.send([{"task": task, "args": {"n": 1}}], **route)
                self.assertEqual(self.broker.take(self.queue)[0].get("taskName"), stored)
