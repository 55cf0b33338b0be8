"""Stored values of jobs that a broker cannot decrypt, or that are very large."""
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Broker, Case, Queue, fence
from support.runner import slow
from support.waiting import eventually

MIB = 1 << 20


def setUpModule():
    global broker
    broker = Broker(f"encryption: {{key: {'a' * 64}}}\nlimits: {{responses_in_flight: 256MiB}}")


def with_another_tag(column):
    """To the broker, an envelope with a wrong tag is one of an unknown key. A second call restores it."""
    envelope = f"convert_from({column}, 'UTF8')::jsonb"
    return (f"{column} = convert_to(({envelope} || jsonb_build_object('authTag', "
            f"reverse(left({envelope} ->> 'authTag', 20)) "
            f"|| substr({envelope} ->> 'authTag', 21)))::text, 'UTF8')")


def toggle_key(queue, table, column):
    broker.sql(f"update queen.{table} set {with_another_tag(column)} where encrypted and run_id in "
               f"(select run_id from queen.jobs where queue_id = {queue.id})")


class Undecryptable(Case):
    def assert_withheld(self, queue, path):
        status, body = broker.call("GET", queue.job_path() + path)
        self.assertEqual((status, body.get("code")), (503, "undecryptable"), body)
        self.assertIn("undecryptable", queue.reasons())

    def test_a_step_is_withheld_until_its_key_is_back(self):
        queue = Queue(broker)
        message = queue.start()
        broker.save(message, "allowed", False)
        toggle_key(queue, "job_steps", "value")
        self.assert_withheld(queue, "/steps")
        self.assert_has(broker.save(message, "allowed"), status="lost", code="undecryptable", value=None)
        toggle_key(queue, "job_steps", "value")
        self.assertEqual(queue.steps(), {"allowed": ("step", False)})

    def test_a_signal_does_not_reach_its_wait(self):
        queue = Queue(broker)
        message = queue.start()
        queue.signal("go", False)
        toggle_key(queue, "job_steps", "value")
        result = broker.step(message, "await", waits=[{"name": "go", "signals": ["go"]}], suspend=False)
        self.assert_has(result, status="lost", code="undecryptable", steps=None)

    def test_a_status_leaves_out_the_progress_but_not_the_result(self):
        queue = Queue(broker)
        message = queue.start()
        broker.step(message, "progress", value=1)
        toggle_key(queue, "job_steps", "value")
        self.assert_has(queue.job(), state="running", progress=None)
        broker.ack(message, result=False)
        broker.sql(f"update queen.jobs set {with_another_tag('result')} where queue_id = {queue.id}")
        self.assert_withheld(queue, "")

    def test_the_result_of_a_child_is_withheld(self):
        parent, children = Queue(broker), Queue(broker)
        broker.post("/steps/children", **fence(parent.start()), name="rows", first=0, items=[children.item()])
        broker.ack(children.take(), result=False)
        toggle_key(parent, "job_children", "result")
        self.assert_withheld(parent, "/children?name=rows")

    def test_a_notice_waits_for_its_key(self):
        queue = Queue(broker, encryptionEnabled=True)
        notices = Queue(broker, broker.post(queue.path + "/notices")["queue"])
        queue.push(payload="secret", delayMs=3_600_000)
        broker.sql(f"update queen.log_timers set {with_another_tag('payload')} where queue = '{queue.name}'")
        queue.cancel()
        eventually(lambda: "undecryptable" in queue.reasons())
        broker.sql(f"update queen.notices set {with_another_tag('payload')}, due_at = now() "
                   f"where queue_id = {queue.id}")
        self.assertEqual(notices.take()["data"]["data"], "secret")


class Large(Case):
    @slow
    def test_concurrent_reads_stay_within_the_response_budget(self):
        def peak_memory():
            return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{broker.process.pid}/status").read_text())[1]) << 10

        def read(_):
            status, text = broker.http("GET", f"/api/v1{queue.steps_path()}")
            return status, len(text) // 1_000_000

        queue = Queue(broker)
        message = queue.start()
        for number in range(60):
            self.assertEqual(broker.save(message, f"step {number}", "x" * 1_000_000)["status"], "saved")
        before = peak_memory()
        with ThreadPoolExecutor(10) as pool:
            results = set(pool.map(read, range(10)))
        self.assertEqual(results - {(503, 0)}, {(200, 60)})
        self.assertLess(peak_memory() - before, 256 * MIB)
