"""Commands on jobs whose partition has no cursor yet, beside the pop that creates it."""
from concurrent.futures import ThreadPoolExecutor

from harness import Case, Queue, column, commit, shared_broker
from support.waiting import eventually


def setUpModule():
    global broker
    broker = shared_broker()


def uncommitted_signal(queue):
    return broker.session("begin; select queen.signal_job_v1(tenant_id, name, 'j', 'go', '1', false) "
                          f"from queen.queues where id = {queue.id};")


def remove(queue, **filters):
    if after := broker.post(queue.path + "/remove-matching", **filters)["next"]:
        remove(queue, **{**filters, "after": after})


class FirstPop(Case):
    def test_a_job_does_not_start_until_its_signal_has_committed(self):
        queue = Queue(broker)
        queue.push()
        with uncommitted_signal(queue) as session:
            self.assertEqual(queue.pop(), [])
            self.assertEqual(broker.pop(queue.name), [])
            commit(session)
        result = broker.step(queue.take(), "await", waits=[{"name": "go", "signals": ["go"]}], suspend=True)
        self.assertEqual(column(result["steps"], "name"), ["go"])

    def test_the_first_pop_of_a_queue_takes_its_turn_after_a_signal(self):
        queue = Queue(broker)
        queue.push()
        waiting = ("select count(*) from pg_locks where not granted and locktype = 'advisory' "
                   f"and (classid::bigint << 32 | objid::bigint) = queen._group_lock({queue.id}, queen._queue_mode())")
        with ThreadPoolExecutor() as pool, uncommitted_signal(queue) as session:
            message = pool.submit(queue.take)
            eventually(lambda: broker.sql(waiting) != "0")
            commit(session)
            self.assertEqual(message.result()["offset"], 0)

    def test_other_partitions_start_meanwhile(self):
        queue = Queue(broker, ordering="partition", ackMode="individual")
        queue.push()
        queue.push("other", partition="other")
        with uncommitted_signal(queue):
            self.assertEqual(len(queue.pop("other")), 1)

    def test_commands_wait_for_the_cursor_before_they_lock_a_job(self):
        commands = {
            "signal": lambda queue: queue.signal("go"),
            "cancel": lambda queue: queue.cancel(),
            "retry all": lambda queue: broker.post(f"/jobs/{queue.name}", action="retry"),
            "remove waiting": lambda queue: broker.post(queue.path + "/remove-waiting"),
            "remove matching": lambda queue: remove(queue, taskName="t"),
            "remove unfinished": lambda queue: remove(queue, taskName="t", unfinished=True),
        }
        for name, command in commands.items():
            queue = Queue(broker)
            queue.push(payload={"task": "t", "args": {}}, taskName="t")
            create = f"select queen._create_cursor({queue.id}, {queue.partitions}, queen._queue_mode(), 'all', null)"
            with self.subTest(name), ThreadPoolExecutor() as pool, broker.session(f"begin; {create};") as session:
                result = pool.submit(command, queue)
                eventually(lambda result=result: result.done() or broker.is_any_statement_blocked())
                self.assertFalse(result.done())
                unlocked = f"select job_id from queen.jobs where queue_id = {queue.id} for update skip locked"
                self.assertEqual(broker.sql(unlocked), "j")
                commit(session)
                result.result()

    def test_many_partitions_take_one_lock(self):
        queue = Queue(broker)
        broker.post("/push", items=[queue.item(f"j{n}", partition=f"p{n}") for n in range(200)])
        lock = ("select cardinality(queen._lock_jobs(q, array(select job_id from queen.jobs where queue_id = q.id))) "
                f"from queen.queues q where id = {queue.id};")
        count = "select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()"
        self.assertEqual(broker.sql(lock + count), "200\n1")
        with broker.session("begin; " + lock):
            self.assertEqual(queue.pop("p7"), [])
        self.assertEqual(len(queue.pop("p7")), 1)
