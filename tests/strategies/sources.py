"""Brokers that load every shipped candidate source, and choose one by the name of the queue."""
import functools
import json
import uuid

from harness.broker import Broker
from harness.scenario import Events, Scenario

CUSTOMERS = ["cust-1", "cust-2", "cust-3", "cust-4"]
# The sources with their plugins and options, as they would be set up for partitions `cust-N`.
SHIPPED = {
    "hotlist": ("hotlist", {}),
    "sqlscan": ("sqlscan", {}),
    "oldest": ("ranked", {"order": "oldest"}),
    "backlog": ("ranked", {"order": "backlog"}),
    "fair": ("ranked", {"order": "fair", "separator": ""}),
    "limits": ("limits", {"rate": ["*=5000"], "separator": ""}),
    "sticky": ("sticky", {"consumer_timeout": "5m", "max_wait": "5m"}),
}
SOURCES = {
    **SHIPPED,
    "strict_fair": ("ranked", {"order": "fair", "separator": "", "strict_shares": True}),
    "strict_limits": ("limits", {"separator": "", "strict_shares": True}),
    "hourly": ("limits", {"rate": ["*=1/h"], "separator": ""}),
    "fair_prefixes": ("ranked", {"order": "fair"}),
}


@functools.cache
def brokers(**broker_options):
    """Two brokers on one database."""
    plugins = [{"name": name, "path": f"{plugin}.so", "options": options}
               for name, (plugin, options) in SOURCES.items()]
    routes = [{"queue": f"{name}.*", "source": name} for name in SOURCES]
    # The delivery guarantee would hide a source that overlooks a partition.
    config = (f"plugins: {json.dumps([*plugins, {'name': 'timers', 'path': 'timers.so'}])}\n"
              f"candidates: {json.dumps({'routes': routes})}\n"
              "pop: {starvation_limit: 0s}\n")
    first = Broker(config, **broker_options)
    return first, Broker(config, beside=first)


class Case(Scenario):
    maxDiff = None

    def setUp(self):
        self.broker, self.other_broker = brokers(**self.broker_options)
        self.queue = None  # a test names the queues of its drivers
        self.events = Events()
        self.addCleanup(self.events.close)

    def new_queue(self, source, **options):
        queue = f"{source}.{uuid.uuid4().hex}"
        self.broker.configure(queue, ordering="none", leaseTime=600, **options)
        return queue

    def enqueue(self, queue, partitions, priority=0, via=None, **step):
        """Pushes one job for each entry of `partitions` in one request, and returns their names."""
        names = [uuid.uuid4().hex for _ in partitions]
        (via or self.broker).call("push", {"items": [
            {"queue": queue, "partition": partition, "priority": priority,
             "payload": {"task": "step", "args": {"n": name, **step}}}
            for name, partition in zip(names, partitions)]})
        return names
