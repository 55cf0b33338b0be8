"""The brokers of the libraries' tests."""
import functools
import json
import re
from urllib.parse import quote

import support.broker

KEY = f"encryption: {{key: '{'ab' * 32}'}}\n"


@functools.cache
def shared_broker(**options):
    return Broker(KEY, **options)


class Broker(support.broker.Broker):
    """It has the mesh plugin, and shortcuts for queues whose names must be escaped."""

    def __init__(self, config="", **options):
        super().__init__(f"{support.broker.MESH}\n{config}", **options)

    def ignored_fields(self):
        """The broker's warnings about parts of requests that it does not know."""
        return re.findall(r'warning="unknown .*', self.log())

    def call(self, path, body=None, headers=None, method=None):
        """Sends a POST with a JSON value or bytes, or else a GET, unless `method` is given."""
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body)
        method = method or ("POST" if body else "GET")
        status, text = self.http(method, "/api/v1/" + path, body, headers)
        assert status < 300, text
        return json.loads(text or "{}")

    def time_out(self, queue: str, job_id: str, steps: str) -> None:
        """Makes a job's waits that match the SQL condition `steps` due now.

        It locks the job as the broker does, or the two could deadlock.
        """
        self.sql(f"""do $$ declare j queen.jobs; begin
            j := (select (queen._lock_jobs(q, array['{job_id}']))[1]
                  from queen.queues q where q.name = '{queue}');
            update queen.job_steps set deadline = now() where run_id = j.run_id and {steps};
            update queen.log_timers set deliver_at = now()
            where queue = '{queue}' and job_id = '{job_id}';
        end $$""")

    def age(self, queue: str, job_ids: list[str], ms: int) -> None:
        """Moves the times of the jobs' waits and events into the past."""
        self.sql(f"""do $$ declare j queen.jobs; age interval := '{ms} ms'; begin
            foreach j in array (select queen._lock_jobs(q, array{job_ids}::text[])
                                from queen.queues q where q.name = '{queue}') loop
                update queen.job_steps set at = at - age, started_at = started_at - age,
                    deadline = deadline - age, woke_at = woke_at - age where run_id = j.run_id;
                update queen.job_children set ended_at = ended_at - age where run_id = j.run_id;
                update queen.log_timers set deliver_at = deliver_at - age
                where queue = '{queue}' and timer_key = j.timer_key;
            end loop;
        end $$""")

    def configure(self, queue, **options):
        self.call("configure", {"queue": queue, "options": options})

    def push(self, queue, payloads, partition=None):
        items = [{"queue": queue, "payload": each, "partition": partition} for each in payloads]
        self.call("push", {"items": items})

    def enqueue(self, queue, steps, partition=None):
        self.push(queue, [{"task": "step", "args": step} for step in steps], partition)

    def take(self, queue, headers=None):
        """Waits for messages, and removes all that are visible."""
        query = "autoAck=true&batch=10000&partitions=100&wait=true"
        return self.call(f"pop/queue/{quote(queue, safe='')}?{query}", None, headers)["messages"]

    def options(self, queue):
        return self.call(f"resources/queues/{quote(queue, safe='')}")["options"]

    def depth(self, queue):
        """The numbers of unfinished messages that are not leased, and that are."""
        depth = self.call(f"resources/queues/{quote(queue, safe='')}/depth")
        return depth["pending"], depth["processing"]

    def dead_letters(self, queue):
        return self.call(f"dlq?queue={quote(queue, safe='')}")["messages"]

    def job(self, queue, job_id):
        return self.call(f"jobs/{quote(queue, safe='')}/{quote(job_id, safe='')}")

    def steps(self, queue, job_id):
        path = f"jobs/{quote(queue, safe='')}/{quote(job_id, safe='')}"
        return self.call(path + "/steps")

    def timers(self, queue):
        return self.call(f"timers/{quote(queue, safe='')}")["rows"]
