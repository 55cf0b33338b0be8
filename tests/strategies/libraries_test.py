"""Every shipped source serves task queues to the workers of both libraries."""
from collections import Counter

from sources import CUSTOMERS, SHIPPED, Case
from support.waiting import eventually

LANGUAGES = ("python", "typescript")
# A claim may skip a partition that an ack has locked, so each urgent job has its own.
URGENT = [f"urgent-{n}" for n in range(8)]


class Workers(Case):
    """A test's workers serve one queue for each source, and the test uses one queue at a time."""

    def new_queues(self, **options):
        return [self.new_queue(source, **options) for source in SHIPPED]

    def four_workers(self, queues, concurrency):
        return [self.worker(concurrency, tasks=queues, language=language, via=broker)
                for language in LANGUAGES for broker in (self.broker, self.other_broker)]

    def started(self, queue, count):
        return self.events.wait("start", count, queue=queue)

    def assert_all_run_once(self, queue, names):
        self.started(queue, len(names))
        eventually(lambda: self.broker.depth(queue) == (0, 0))
        self.events.until(lambda: set(names) <= set(self.events.numbers("end")))
        self.assertCountEqual(self.events.numbers("start", queue=queue), names)


class SeveralWorkers(Workers):
    def test_every_job_runs_once_while_workers_prefetch(self):
        queues = self.new_queues()
        self.four_workers(queues, concurrency=2)
        for queue in queues:
            with self.subTest(queue):
                names = []
                for priority in (0, 5, 0, 2):
                    for broker in (self.broker, self.other_broker):
                        names += self.enqueue(queue, CUSTOMERS * 6, priority, via=broker)
                self.assert_all_run_once(queue, names)

    def test_idle_workers_get_the_jobs_of_a_partition_that_a_busy_worker_has_served(self):
        queues = self.new_queues()
        workers = self.four_workers(queues, concurrency=1)
        for queue in queues:
            with self.subTest(queue):
                names = []
                try:
                    for _ in workers:
                        names += self.enqueue(queue, ["cust-1"], gate=queue)
                        started = self.started(queue, len(names))
                finally:
                    for worker in workers:
                        worker.open(queue)
                self.assertEqual(len({each["pid"] for each in started}), len(workers))
                self.assert_all_run_once(queue, names)

    def test_a_customer_at_max_in_flight_leaves_the_workers_to_the_others(self):
        queues = self.new_queues(maxInFlight=2)
        workers = self.four_workers(queues, concurrency=2)
        for queue in queues:
            with self.subTest(queue):
                try:
                    names = self.enqueue(queue, ["cust-1"] * 6, priority=5, gate=queue)
                    self.started(queue, 2)
                    names += self.enqueue(queue, CUSTOMERS[1:] * 3, via=self.other_broker)
                    started = self.started(queue, 2 + 9)
                finally:
                    for worker in workers:
                        worker.open(queue)
                self.assertEqual(Counter(each["partition"] for each in started),
                                 {"cust-1": 2, "cust-2": 3, "cust-3": 3, "cust-4": 3})
                self.assert_all_run_once(queue, names)


class OneWorker:
    """With one job at a time, the order of the starts is the order of delivery."""

    def start_worker(self, queues):
        return self.worker(1, tasks=queues, language=self.language)

    def assert_urgent_first(self, queue, urgent, ordinary, after=()):
        self.assert_all_run_once(queue, [*after, *urgent, *ordinary])
        order = self.events.numbers("start", queue=queue)[len(after):]
        self.assertEqual("".join("U" if name in urgent else "." for name in order),
                         "U" * len(urgent) + "." * len(ordinary))

    def test_priorities_in_the_stored_backlog_go_before_other_customers(self):
        jobs = {queue: (self.enqueue(queue, CUSTOMERS * 10), self.enqueue(queue, URGENT, priority=5))
                for queue in self.new_queues()}
        self.start_worker(list(jobs))
        for queue, (ordinary, urgent) in jobs.items():
            with self.subTest(queue):
                self.assert_urgent_first(queue, urgent, ordinary)

    def test_priorities_that_arrive_later_go_before_other_customers(self):
        queues = self.new_queues()
        worker = self.start_worker(queues)
        for queue in queues:
            with self.subTest(queue):
                # Until its first job ends, a worker prefetches nothing from the queue.
                first = self.enqueue(queue, ["cust-1"], gate=queue)
                self.started(queue, 1)
                ordinary = self.enqueue(queue, CUSTOMERS * 10)
                urgent = self.enqueue(queue, URGENT, priority=5)
                worker.open(queue)
                self.assert_urgent_first(queue, urgent, ordinary, after=first)

    def test_with_an_empty_separator_each_customer_has_its_own_rate(self):
        queue = self.new_queue("hourly")
        self.enqueue(queue, ["cust-1"] * 5, priority=5)
        self.enqueue(queue, CUSTOMERS[1:] * 5)
        self.start_worker([queue])
        self.assertCountEqual([each["partition"] for each in self.started(queue, 4)], CUSTOMERS)
        eventually(lambda: self.broker.depth(queue) == (16, 0))


class PythonWorker(OneWorker, Workers):
    language = "python"


class TypeScriptWorker(OneWorker, Workers):
    language = "typescript"
