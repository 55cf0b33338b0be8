"""The errors of an encrypted queue, which often quote a job's arguments."""
from harness import HOUR, Broker, Case, Queue, column, fence, unique
from support.waiting import eventually

TRACE = 'Traceback (most recent call last):\n  File "/app/tasks.py", line 12, in save\nFailing row contains ({})'


def setUpModule():
    global broker, other
    broker = Broker(f"encryption: {{key: {'a' * 64}}}")
    other = Broker(f"encryption: {{key: {'b' * 64}}}", beside=broker)


def fail(queue, job, status, secret, **fields):
    broker.ack(queue.start(job, taskName="save"), status, error=TRACE.format(secret), errorType="NotNull",
               taskName="save", **fields)


def tables_with(text):
    tables = broker.sql("select tablename from pg_tables where schemaname = 'queen'").split()
    return broker.sql(" union ".join(f"select '{name}' from queen.{name} t where strpos(t::text, '{text}') > 0"
                                     for name in tables)).split()


class EncryptedErrors(Case):
    def test_no_table_has_their_text(self):
        for options in ({}, {"ordering": "partition"}):
            with self.subTest(options=options):
                queue, secret = Queue(broker, encryptionEnabled=True, **options), unique()
                fail(queue, None if options else "dead", "dlq", secret)
                broker.post("/transaction", operations=[
                    {"type": "ack", **fence(queue.start(None)), "status": "dlq", "error": secret}])
                fail(queue, None if options else "retrying", "failed", secret, delayMs=HOUR)
                self.assertEqual(tables_with(secret), [])
                self.assertCountEqual(column(queue.dead_letters(), "errorMessage"), [secret, TRACE.format(secret)])

    def test_another_queue_keeps_them_readable_in_sql(self):
        secret = unique()
        fail(Queue(broker), "j", "dlq", secret)
        self.assertIn("log_dlq", tables_with(secret))

    def test_filters_and_reports_read_them(self):
        queue = Queue(broker, encryptionEnabled=True)
        for job, secret in (("a", "Ann"), ("b", "Bob"), ("c", "Bob")):
            fail(queue, job, "dlq", secret)
        for query, jobs in (({"error": "(Bob"}, "bc"), ({"error": "encrypted"}, ""), ({"errorType": "NotNull"}, "abc"),
                            ({"errorPlace": "tasks.py:12"}, "abc")):
            with self.subTest(query=query):
                self.assertCountEqual(column(queue.dead_letters(**query), "jobId"), jobs)
                self.assertCountEqual(column(broker.get(f"/jobs/{queue.name}", **query)["jobs"], "jobId"), jobs)
        self.assertEqual(column(queue.job("a")["errors"], "error"), [TRACE.format("Ann")])
        self.assertEqual(broker.get("/status", queue=queue.name)["deadLetterQueue"]["topErrors"],
                         [{"error": TRACE.format("Bob"), "count": 2}, {"error": TRACE.format("Ann"), "count": 1}])
        self.assertIn("Failing row", str(broker.get(queue.path + "/failures")))
        self.assertEqual(queue.replay(error="Ann")["replayed"], 1)

    def test_a_failure_hook_receives_the_text(self):
        queue, secret = Queue(broker, encryptionEnabled=True), unique()
        broker.post(queue.path + "/notices")
        fail(queue, "j", "dlq", secret)
        [notice] = eventually(lambda: broker.pop(queue.name + "$failures"))
        self.assertIn(secret, str(notice["data"]))
        self.assertEqual(tables_with(secret), [])

    def test_a_missing_key_hides_only_the_text(self):
        queue = Queue(broker, encryptionEnabled=True)
        fail(queue, "j", "dlq", "Ann")
        [letter] = other.get("/dlq", queue=queue.name, errorPlace="tasks.py:12")["messages"]
        self.assert_has(letter, errorType="NotNull", errorMessage="no configured key decrypts this error")
        status, body = other.call("GET", f"/dlq?queue={queue.name}&error=Ann")
        self.assertEqual((status, body["code"]), (503, "undecryptable"))
