"""Handlers that take many jobs in one call."""
import itertools
import random
import subprocess
import time

from harness.scenario import only, steps
from harness.streams import AT_ONCE, MODES, StreamScenario
from support.runner import slow
from support.waiting import eventually

HOUR = 3_600_000


class BatchScenario(StreamScenario):
    def calls(self, count=1):
        return [each["ns"] for each in self.events.wait("batch", count)]

    def task(self, size, **options):
        return {"queue": self.queue, "handler": "batch", "batch": {"size": size}, **options}

    def enqueue(self, *jobs):
        """Each job is the name of a task, and its arguments."""
        self.broker.call("push", {"items": [
            {"queue": self.queue, "jobId": str(args["n"]), "payload": {"task": task, "args": args}}
            for task, args in jobs]})

    def reporting_proxy(self):
        """Asks for a report every second."""
        proxy = self.proxy()
        proxy.inject("workers", itertools.repeat((200, {}, {"intervalMs": 1000})))
        return proxy

    def wait_for_report(self, proxy, **group):
        eventually(lambda: any(queue["name"] == self.queue and queue.get("groups") == [group]
                               for body in proxy.bodies("workers") for queue in body["queues"]))


class Filling(BatchScenario):
    def test_a_batch_spans_pops_and_partitions_and_starts_when_it_is_full(self):
        self.broker.push(self.queue, steps([0, 1]), "a")
        self.consume(1, batch={"size": 5, "waitMs": HOUR})
        eventually(lambda: self.counts()["running"] == 2)
        self.broker.push(self.queue, steps([2, 3, 4]), "b")
        self.assertEqual(self.calls(), [[0, 1, 2, 3, 4]])

    def test_a_batch_keeps_its_leases_until_its_wait_ends(self):
        self.create_queue(leaseTime=2)
        self.broker.push(self.queue, steps(range(2), failures=1))  # so the attempt shows
        self.consume(batch={"size": 5, "waitMs": 2500}, retries=0)
        self.assertEqual(self.calls(3), [[0, 1], [0], [1]])

    def test_a_batch_starts_when_no_more_can_arrive(self):
        for name, options in {"one partition": MODES["cumulative"], "limit": {"maxRunning": 2},
                              "limit of a key": {"maxInFlight": 2}}.items():
            self.broker.configure(self.queue + name, **{"ordering": "none", **options})
            self.broker.push(self.queue + name, steps([name] * 2))
        self.worker(consumers=[{"queue": self.queue + name, "batch": {"size": 9, "waitMs": HOUR}}
                               for name in ("one partition", "limit", "limit of a key")])
        self.assertEqual(list(map(len, self.calls(3))), [2] * 3)

    def test_a_stop_releases_the_collected_jobs_and_a_drain_runs_them(self):
        self.create_queue()
        self.broker.push(self.queue, steps(range(3)))
        worker = self.consume(batch={"size": 5, "waitMs": HOUR})
        eventually(lambda: self.counts()["running"] == 3)
        worker.stop()
        self.assertEqual(self.counts()["ready"], 3)
        worker = self.consume(work={"drain": True}, batch={"size": 5, "waitMs": HOUR})
        self.assertEqual((worker.exit_status(), self.calls()), (0, [[0, 1, 2]]))

    def test_bytes_bound_a_batch_and_the_pops_after_the_first(self):
        proxy = self.proxy()
        self.broker.push(self.queue, steps(range(24), text="x" * 30_000))
        self.consume(via=proxy, batch={"size": 9, "maxBytes": 100_000})
        self.assertEqual(self.calls(8), [[n, n + 1, n + 2] for n in range(0, 24, 3)])
        _, *pops = [path for path in proxy.paths if "/pop/" in path]
        self.assertEqual([path for path in pops if "batch=3&" not in path], [])

    def test_the_first_pop_is_small_and_its_backlog_does_not_wait(self):
        self.broker.push(self.queue, steps(range(132)), "a")
        self.consume(batch={"size": 100, "waitMs": HOUR})
        self.assertEqual(list(map(len, self.calls(2))), [32, 100])

    def test_a_batch_of_one_partition_fills_in_the_broker(self):
        self.broker.push(self.queue, steps([0]))
        proxy = self.reporting_proxy()
        self.consume(via=proxy, batch={"size": 9, "waitMs": HOUR})
        self.wait_for_group()
        self.broker.push(self.queue, steps([1, 2]))
        proxy.requests.clear()
        self.wait_for_report(proxy, name="g", waitsFor="batch", waitMs=HOUR)
        self.assertEqual((self.calls(), self.counts()["ready"]), ([[0]], 2))
        self.assertEqual(len([path for path in proxy.paths if "/pop/" in path]), 1)

    def test_a_retry_does_not_wait_again(self):
        for mode, options in MODES.items():
            self.broker.configure(self.queue + mode, **{"ordering": "none", **options})
            self.broker.push(self.queue + mode, steps(range(3), failsTimes=1))
        self.worker(consumers=[
            {"queue": self.queue + mode, "group": "g", **AT_ONCE,
             "batch": {"size": 3 if mode == "unordered" else 9, "waitMs": HOUR}} for mode in MODES])
        for mode in MODES:
            self.wait_for_group(queue=self.queue + mode)

    def test_a_batch_that_has_waited_gets_the_next_shared_slot(self):
        self.create_queue()
        self.broker.configure(bulk := self.output, ordering="none")
        self.broker.push(bulk, steps([10], gate="go") + steps([11], gate="never"))
        proxy = self.reporting_proxy()
        worker = self.worker(via=proxy, work={"slots": 1, "queueOrder": [self.queue]}, consumers=[
            {"queue": self.queue, "batch": {"size": 9, "waitMs": 300}}, {"queue": bulk}])
        self.events.wait("start")
        self.broker.push(self.queue, steps([0, 1]))
        eventually(lambda: len(self.acks(proxy, "postponed")) >= 4)  # an open pop took them again
        self.wait_for_report(proxy, name=None, waitsFor="slots")
        worker.open("go")
        self.assertEqual(self.calls(), [[0, 1]])


class Expiry(BatchScenario):
    """Each batch would wait for an hour."""

    batch = {"size": 20, "waitMs": HOUR}

    def push(self, n, **envelope):
        self.broker.push(self.queue, [{"task": "many", "args": {"n": n}, **envelope}])

    def test_jobs_that_end_without_a_call_do_not_hold_up_their_partition(self):
        self.create_queue(**MODES["individual"])
        for n in range(3):
            self.push(n, expiresAt=1)
            self.broker.push(self.queue, ["not a task"])
        self.push(3)
        self.worker(declare={"many": self.task(20, batch=self.batch)})
        self.assertEqual(self.calls(), [[3]])

    @only("typescript")
    def test_expired_messages_do_not_put_off_the_next_pop(self):
        self.broker.push(self.queue, steps(range(3)))
        self.broker.sql(f"""update queen.log_segments set created_at = now() - interval '2 days'
            where partition_id in (select k.id from queen.log_partition_keys k, queen.queues q
                                   where q.id = k.queue_id and q.name = '{self.queue}')""")
        self.broker.push(self.queue, steps([3]))
        self.consume(batch=self.batch, expiresMs=24 * HOUR)
        self.assertEqual(self.calls(), [[3]])

    def test_a_job_with_its_own_expiry_does_not_wait_in_the_broker(self):
        self.create_queue(**MODES["individual"])
        self.push(0)
        self.worker(declare={"many": self.task(20, batch=self.batch)})
        self.wait_until_finished()
        self.push(1, expiresAt=1000 * time.time() + HOUR / 2)
        self.assertEqual(self.calls(2), [[0], [1]])

    def test_a_wait_ends_before_a_job_expires(self):
        tasks = {name: self.task(20, batch=self.batch) for name in ("many", "due", "declared")}
        tasks["declared"]["expiresMs"] = 6000
        self.create_queue()
        self.broker.enqueue(self.queue, steps(["ready"]))
        self.worker(tasks=[self.queue], declare=tasks)
        self.events.wait("end")
        self.push(0)
        self.push(1, expiresAt=1000 * time.time() + 6000)
        self.push(2, task="due", expiresInMs=6000)
        self.push(3, task="declared")
        self.assertCountEqual(self.calls(3), [[0, 1], [2], [3]])

    def test_a_pop_comes_before_the_queue_removes_a_message(self):
        names = ["ttl", "maxWaitTimeSeconds", "retentionSeconds"]
        for name in names:
            self.broker.configure(self.queue + name, retentionEnabled=True, **{name: 6})
        self.worker(consumers=[{"queue": self.queue + name, "batch": self.batch} for name in names])
        for n in (1, 2):
            for name in names:
                self.broker.push(self.queue + name, steps([n]))
            self.assertEqual(self.calls(3 * n)[-3:], [[n]] * 3)


class LostLeases(BatchScenario):
    def check_losses(self, losses, size):
        """No call ends, so all of them run at once."""
        modes = {mode: MODES[mode] for mode in ("unordered", "individual")}
        for mode, options in modes.items():
            self.broker.configure(self.queue + mode, **{"ordering": "none", **options})
            for partition in "ab":
                self.broker.push(self.queue + mode, steps([mode] * size, gate="never"), partition)
        for _, mode, partition in itertools.product(range(losses), modes, "ab"):
            pop = f"pop/queue/{self.escaped_queue}{mode}/partition/{partition}"
            eventually(lambda: self.broker.call(f"{pop}?batch=32&leaseSeconds=1").get("messages"),
                       costly=True)
        self.worker(consumers=[{"queue": self.queue + mode, "batch": {"size": 24}}
                               for mode in modes])
        self.assertCountEqual(self.calls(4), [[mode] * size for mode in modes] * 2)
        for mode in modes:
            self.broker.push(self.queue + mode, steps(["new"]), "c")
        self.events.wait("end", 2, n="new")

    def test_one_halves_the_batches_and_blocks_nothing(self):
        self.check_losses(1, 12)

    def test_a_second_halves_them_again_and_blocks_nothing(self):
        self.check_losses(2, 6)

    def test_a_cumulative_lease_returns_one_message_at_a_time_even_without_a_limit(self) -> None:
        self.create_queue(**MODES["cumulative"], maxDeliveries=0)
        self.broker.push(self.queue, steps(range(3)))
        self.broker.call(f"pop/queue/{self.escaped_queue}?batch=3&consumerGroup=g")
        self.expire_leases()
        self.broker.push(self.queue, steps(range(3, 6)))
        self.consume(batch={"size": 24})
        self.assertEqual(self.calls(4), [[0], [1], [2], [3, 4, 5]])


class Tasks(BatchScenario):
    def test_an_ordered_partition_keeps_its_order_across_tasks(self):
        self.create_queue(**MODES["individual"])
        self.enqueue(*[("step" if n in (3, 6) else "many", {"n": n, "result": -n})
                       for n in range(9)])
        self.worker(tasks=[self.queue], declare={"many": self.task(2, track=True)})
        self.wait_until_finished()
        self.assertEqual([each["n"] for each in self.events.wait("end", 9)], list(range(9)))
        self.assertEqual(self.calls(), [[0, 1], [2], [4, 5], [7, 8]])
        self.assertEqual([self.broker.job(self.queue, n)["result"] for n in "78"], [-7, -8])

    def test_a_call_passes_the_middleware_once_and_its_jobs_share_its_time(self):
        proxy = self.proxy()
        self.create_queue()
        self.enqueue(*[("many", {"n": n, "gate": "go"}) for n in range(3)])
        worker = self.worker(via=proxy, aroundBatch=True, declare={"many": self.task(3)})
        self.calls()
        worker.open("go")
        self.wait_until_finished()
        durations = [ack["durationMs"] for ack in self.acks(proxy, "completed")]
        self.assertEqual((len(durations), max(durations) - min(durations) <= 1), (3, True))
        self.assertEqual([each["size"] for each in self.events.find("around")], [3])

    def test_a_job_that_is_cancelled_while_it_waits_is_left_out(self):
        proxy = self.proxy()
        self.create_queue()
        self.enqueue(("many", {"n": 0}), ("many", {"n": 1}))
        self.worker(via=proxy, declare={"many": self.task(3, batch={"size": 3, "waitMs": HOUR})})
        eventually(lambda: self.broker.depth(self.queue) == (0, 2))
        self.broker.call(f"jobs/{self.escaped_queue}/0", method="DELETE")
        checks = len(proxy.bodies("lease"))
        eventually(lambda: len(proxy.bodies("lease")) > checks + 1)
        self.enqueue(("many", {"n": 2}))
        self.assertEqual(self.calls(), [[1, 2]])

    def test_steps_and_at_most_once_are_rejected(self):
        for options, text in [({"track": True, "atMostOnce": True}, "cannot have a batch"),
                              ({"kind": "workflow"}, "cannot have steps")]:
            driver = self.driver(declare={"many": self.task(2, **options)}, stderr=subprocess.PIPE)
            self.assertIn(text, driver.process.stderr.read())
        driver = self.driver(capture=True, declare={"many": self.task(2, track=True)})
        driver.send([{"task": "many", "jobId": "a", "args": {"n": 0, "inStep": True}}])
        self.assertIn("a batch handler cannot have steps", driver.job("result", "a")["text"])


class Failures(BatchScenario):
    def check_one_bad_job(self, error_type, work=None, timeout_ms=HOUR, **fault):
        self.broker.push(self.queue,
                         [self.emitting(n, **fault if n == 1 else {}) for n in range(4)])
        self.consume(work=work, batch={"size": 4}, retries=0, timeoutMs=timeout_ms)
        self.wait_for_group()
        self.assertEqual([(n, each["errorType"]) for n, each in self.dead().items()],
                         [(1, error_type)])
        self.assertEqual(self.emitted(), {"Default": [0, 2, 3]})

    def test_a_batch_that_raises_runs_again_in_halves(self):
        self.check_one_bad_job("PermanentError", permanent=True)
        self.assertEqual(self.calls(5), [[0, 1, 2, 3], [0, 1], [0], [1], [2, 3]])

    def test_a_batch_that_times_out_runs_again_in_halves(self):
        self.check_one_bad_job("Timeout", timeout_ms=700, gate="never")

    def test_a_batch_that_never_returns_runs_again_job_by_job(self):
        self.check_one_bad_job("Timeout", {"graceMs": 0}, 700, gate="never", deaf=True)
        self.assertEqual(self.calls(4), [[0, 1, 2, 3], [0], [1], [2, 3]])

    def test_a_batch_that_ends_its_process_runs_again_in_halves(self):
        self.check_one_bad_job("Crash", {"processes": 1}, crash=True)

    def test_a_last_delivery_runs_alone(self):
        for mode in ("cumulative", "unordered"):
            self.broker.configure(queue := self.queue + mode, maxDeliveries=2,
                                  **{"ordering": "none", **MODES[mode]})
            for partition in "ab":
                self.broker.push(queue, steps(range(2)), partition)
            self.broker.call(f"pop/queue/{self.escaped_queue}{mode}?partitions=2&leaseSeconds=1")
        self.worker(consumers=[{"queue": self.queue + mode, "batch": {"size": 4, "waitMs": HOUR}}
                               for mode in ("cumulative", "unordered")])
        self.assertEqual(list(map(len, self.calls(8))), [1] * 8)

    def test_failures_leave_a_delivery_for_a_crash(self):
        workers = {}
        for mode, options in MODES.items():
            self.broker.configure(queue := self.queue + mode, retryLimit=2, maxDeliveries=3,
                                  leaseTime=2, **{"ordering": "none", **options})
            self.broker.push(queue, steps([mode], failsTimes=2, crash=True))
            consumer = {"queue": queue, "batch": {"size": 4}, **AT_ONCE}
            workers[mode] = self.worker(consumers=[consumer])
        eventually(lambda: all(each.process.poll() is not None for each in workers.values()))

        def fate(mode):
            if self.broker.call(f"pop/queue/{self.escaped_queue}{mode}").get("messages"):
                return "delivered"
            return "dead" if self.broker.dead_letters(self.queue + mode) else None

        for mode, worker in workers.items():
            self.assertEqual(eventually(lambda mode=mode: fate(mode), costly=True),
                             "delivered", mode)
            calls = self.events.wait("batch", 3, pid=worker.pid)
            self.assertEqual([each["attempts"] for each in calls], [[1], [2], [3]])

    def test_the_emits_of_a_rejected_lease_are_dropped_together(self):
        proxy = self.proxy()
        self.broker.call("push", {"items": [
            {"queue": self.queue, "partition": f"p{n}", "payload": self.emitting(n, gate="go")}
            for n in range(31)] + [{"queue": self.queue, "payload": {"n": 31}}]})
        worker = self.consume(1, via=proxy, batch={"size": 32})
        self.calls()
        worker.call(queueObject=self.queue, group="g", method="seek", to="all")  # ends the lease
        worker.open("go")
        self.wait_for_group()
        self.assertEqual(self.emitted(), {f"p{n}": [n] for n in range(31)})
        self.assertLess(len(proxy.bodies("transaction")), 16)


class Crashes(BatchScenario):
    """Without a delivery limit, the job that crashes returns for ever, but alone."""

    def check_mode(self, mode):
        self.create_queue(**MODES[mode], maxDeliveries=0)
        self.broker.push(self.queue, [{"n": n, "crash": n == 7} for n in range(20)], "a")
        self.broker.push(self.queue, steps(range(20, 40)), "b")
        left = 1 if mode == "unordered" else 13
        for _ in range(7):
            self.assertEqual(self.consume(batch={"size": 40}).exit_status(), 70)
            counts = self.counts()
            if counts["waiting"] + counts["running"] == left and counts["running"] == 1:
                return self.assertEqual(self.calls()[-1], [7])
            self.expire_leases()
        self.fail(f"the job is not alone in its lease: {counts} after {self.calls()}")

    def test_cumulative(self):
        self.check_mode("cumulative")

    def test_individual(self):
        self.check_mode("individual")

    def test_unordered(self):
        self.check_mode("unordered")


class PartialFailures(BatchScenario):
    """Each job fails a number of times, alone or with its whole call, and has two retries."""

    seed, count = 1, 90

    def draw(self, mode):
        rng = random.Random(f"{self.seed} {mode}")
        self.options = {"batch": {"size": rng.choice([7, 16, 40])}, "retries": 2, **AT_ONCE}
        return [{"queue": self.queue, "partition": rng.choice("abcde"), "payload": self.emitting(
            n, failsTimes=rng.choices(range(4), [24, 1, 2, 1])[0], marks=rng.random() < 0.5)}
            for n in range(self.count)]

    def check(self, mode, items, emitted, dead):
        fails = [item["payload"]["failsTimes"] for item in items]
        expected = {}
        for n, item in enumerate(items):
            expected.setdefault(item["partition"], []).extend([n] * (fails[n] < 3))
        arrange = sorted if mode == "unordered" else list
        self.assertEqual({name: arrange(each) for name, each in emitted.items()}, expected)
        self.assertCountEqual(dead, [n for n, times in enumerate(fails) if times == 3])
        for call in self.events.find("batch"):
            self.assertFalse(call["changed"])
            self.assertLessEqual(len(call["ns"]), self.options["batch"]["size"])
            self.assertTrue(all(used <= fails[n] for n, used in zip(call["ns"], call["failures"])))

    def check_mode(self, mode):
        self.create_queue(**MODES[mode])
        self.broker.call("push", {"items": (items := self.draw(mode))})
        self.consume(3, **self.options)
        self.wait_for_group()
        self.check(mode, items, self.emitted(), self.dead())

    def test_cumulative(self):
        self.check_mode("cumulative")

    def test_individual(self):
        self.check_mode("individual")

    def test_unordered(self):
        self.check_mode("unordered")

    @only("python")
    def test_async(self):
        self.settings = {**self.settings, "async": True}
        self.check_mode("cumulative")

    def test_test_mode(self):
        items = self.draw("test mode")[:90]
        driver = self.driver(capture=True, consumers=[{"queue": self.queue, **self.options}])
        driver.send(items)
        driver.capture("run")
        jobs, emitted = driver.capture("enqueued")["value"], {}
        for job in jobs[len(items):]:
            emitted.setdefault(items[job["args"]]["partition"], []).append(job["args"])
        self.check("cumulative", items, emitted,
                   [n for n, job in enumerate(jobs) if job["state"] == "dead"])
        self.assertEqual(len(self.calls()[0]), self.options["batch"]["size"])


@slow
class ManyPartialFailures(PartialFailures):
    seed, count = 2, 2000
