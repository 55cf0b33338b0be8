"""Requests that reach every route, with data for the lists in their responses."""
import json
import re
import uuid

from harness import HOUR, Broker, Queue, fence, unique
from support.broker import MESH
from support.checked_broker import CheckedBroker
from support.openapi import OPERATIONS
from support.waiting import eventually

CONFIG = """
analytics: {interval: 1s}
extra_plugins: [{name: mesh, path: meshpg.so}]
candidates:
  routes:
    - {queue: "scanned", source: sqlscan}
    - {queue: "split", split: {a: hotlist, b: sqlscan, period: 100ms}}
    - {queue: "canary", split: {a: hotlist, b: sqlscan}}
"""


def choices(route: str) -> list[str]:
    """The values that the document allows for the route's path parameter."""
    return next(parameter["schema"]["enum"] for parameter in OPERATIONS[route]["parameters"]
                if parameter["in"] == "path" and "enum" in parameter["schema"])


def address(message: dict[str, str]) -> str:
    return f"{message['partitionId']}/{message['transactionId']}"


def read_reports(broker: Broker, queue: Queue) -> None:
    """Reads every route that needs no more than the name of a queue."""
    for route in OPERATIONS:
        method, path = route.replace("{queue}", queue.name).split()
        if method == "GET" and "{" not in path:
            broker.http(method, path)
    for view in choices("GET /api/v1/analytics/{view}"):
        broker.get(f"/analytics/{view}", queue=queue.name)
    for name in choices("GET /api/v1/resources/search/{list}"):
        broker.get(f"/resources/search/{name}", queue=queue.name)


def empty_reports(broker: Broker) -> None:
    """Sums and means are null while there is nothing to count."""
    read_reports(broker, Queue(broker))


def messaging(broker: Broker) -> None:
    queue = Queue(broker)
    broker.post("/configure", queue=queue.name, mode="merge", namespace="shop", task="bill")
    message = queue.start(taskName="bill", priority=1, headers={"a": 1})
    broker.get(f"/messages/{address(message)}")
    broker.end_lease(message, HOUR)
    queue.cancel()
    broker.post(f"/lease/{message['leaseId']}/extend", seconds=600)
    broker.post("/lease/check", leaseIds=[message["leaseId"]],
                partitions=[{"leaseId": message["leaseId"], "partitionId": message["partitionId"]}])
    queue.push(None)
    broker.post("/ack/batch", acknowledgments=[fence(message)],
                next={"queue": queue.name, "wait": True})
    queue.push(None)
    queue.pop()
    queue.push(None)
    [message] = broker.get("/pop", namespace="shop", wait="true", autopilot="true")["messages"]
    assert broker.post(
        "/transaction",
        operations=[{"type": "ack", **fence(message)}, {"type": "push", **queue.item(None)}],
        kv=[{"op": "incr", "ns": "n", "key": "count", "delta": 1, "forever": True}],
        timers=[{"op": "cancel", "queue": queue.name, "timerKey": "t"}],
        positions=[{"queue": queue.name, "consumerGroup": "reader", "offset": 1}])["success"]
    broker.post("/consumer-groups/positions", consumerGroup="reader")
    broker.post("/fetch", entries=[{"queue": queue.name, "offset": 0}])
    broker.post("/partitions/changed", entries=[{"queue": queue.name}, {"queue": "missing"}])
    broker.post("/traces", partitionId=message["partitionId"], data={"a": 1},
                transactionId=message["transactionId"], traceNames=["order"])
    for path in ("names", "by-name/order", address(message)):
        broker.get(f"/traces/{path}")


def dead_letters(broker: Broker) -> None:
    queue = Queue(broker)
    messages = [queue.start(unique()) for _ in range(6)]
    for message in messages:
        broker.ack(message, "dlq", error="no")
    message = queue.start()
    broker.ack(message, "failed", delayMs=HOUR)
    broker.post(f"/messages/{address(message)}/dead-letter")
    broker.post(f"/messages/{address(messages[0])}/retry")
    broker.native("DELETE", f"/messages/{address(messages[1])}")
    broker.post(f"/dlq/{queue.dead_letters()[0]['id']}/replay")
    queue.replay(limit=1)
    broker.post("/dlq/delete", queue=queue.name, limit=1)
    broker.native("DELETE", f"/dlq?queue={queue.name}")


def workflows(broker: Broker) -> None:
    queue = Queue(broker)
    message = queue.start(taskName="order")
    broker.save(message, "paid")
    broker.step(message, "progress", value=1)
    broker.post("/output", items=[{**fence(message), "seq": 1, "lines": [{"text": "paying"}]},
                                  {**fence(message), "seq": 2, "values": [1]},
                                  {**fence(message), "leaseId": "earlier", "seq": 3, "values": [2]}])
    broker.get(queue.job_path() + "/log")
    broker.get(queue.job_path() + "/output")
    broker.post("/output/read", jobs=[{"queue": queue.name, "jobId": job, "after": 0} for job in ("j", "unknown")])
    queue.signal("approved")
    broker.post(queue.job_path() + "/messages/clicks", value=1)
    broker.post(queue.job_path() + "/start/clicks", value=1, start={"payload": 1})
    broker.post("/steps/children", **fence(message), name="rows", items=[Queue(broker).item()])
    broker.step(message, "await", suspend=True, waits=[{"name": "review", "signals": ["yes"]}])
    queue.listing()
    broker.get(queue.job_path() + "/children", name="rows")
    queue.job()
    queue.conditions()
    broker.ack(queue.start("dead"), "dlq", error="no", errorType="Error")
    broker.post(queue.job_path("dead") + "/retry")
    broker.post(queue.job_path("dead") + "/reschedule", delayMs=0)
    broker.get(f"/jobs/{queue.name}", count="true")
    broker.post(f"/jobs/{queue.name}", action="cancel", state="waiting")


def queues(broker: Broker) -> None:
    queue = Queue(broker, unique())
    broker.post("/declarations", queue=queue.name, owner="shop", worker=str(uuid.uuid4()), options={"ordering": "none"})
    queue.configure(keyed=True)
    queue.push(partition="k")
    for path, body in (("limits", {"running": 1}), ("weights", {"weight": 2}), ("holds", None)):
        broker.native("PUT", f"{queue.path}/{path}/k", body)
        broker.native("DELETE", f"{queue.path}/{path}/k")
    broker.get(queue.path + "/encryption")
    broker.post(queue.path + "/find-jobs", args={"": 1})
    broker.post(queue.path + "/remove-matching", taskName="t", dryRun=True)
    broker.post(queue.path + "/purge-key", key="k")
    for action in ("unthrottle", "notices", "pause", "resume", "retrying/run", "remove-waiting",
                   "purge"):
        broker.post(f"{queue.path}/{action}")
    broker.native("DELETE", f"/declarations/{queue.name}/shop")
    broker.native("DELETE", queue.path)


def groups(broker: Broker) -> None:
    queue, group = broker.queue(), "/consumer-groups/audit"
    broker.push(queue, 2)
    broker.take(queue, consumerGroup="audit", subscriptionMode="all")
    broker.get(group)
    eventually(lambda: broker.get("/consumer-groups/lagging", minLagSeconds=0))
    broker.post(group + "/subscription", subscriptionTimestamp="2020-01-01T00:00:00Z")
    broker.post(f"{group}/queues/{queue}/seek-preview", toEnd=True, partition="Default")
    broker.post(f"{group}/queues/{queue}/seek", toEnd=True)
    broker.post(f"{group}/queues/{queue}/partitions/Default/seek", timestamp="2020-01-01T00:00:00Z")
    broker.native("DELETE", f"{group}/queues/{queue}")
    broker.native("DELETE", group)


def keys(broker: Broker) -> None:
    broker.native("PUT", "/kv/n/k", {"value": 1, "ttlSeconds": 3600})
    broker.native("GET", "/kv/n/k")
    broker.post("/kv", operations=[{"op": "getMany", "ns": "n", "keys": ["k", "missing"]},
                                   {"op": "getPrefix", "ns": "n", "prefix": "k"}])
    broker.post("/resources/kv/list", namespace="n")
    broker.native("DELETE", "/kv/n/k", {"expect": 0, "required": True})
    for op in ("acquire", "acquire", "get", "renew", "release"):
        broker.post("/locks", operations=[{"op": op, "name": "l", "ttlSeconds": 600, "token": 1}])


def timers(broker: Broker) -> None:
    queue = Queue(broker)
    timer = {"op": "schedule", "queue": queue.name, "txn": "x", "payload": "MQ=="}
    broker.post("/timers", operations=[{**timer, "timerKey": "once", "delayMs": HOUR},
                                       {**timer, "timerKey": "daily", "cron": "@daily"}])
    broker.post("/timers/declare", owner="shop", timers=[{"queue": queue.name, "timerKey": "new"}])
    broker.post(f"/schedules/{queue.name}/pause/daily")
    queue.timers()
    broker.get("/resources/search/timers")
    broker.get(f"/timers/{queue.name}/once")
    broker.native("DELETE", f"/timers/{queue.name}/once")


def streams(broker: Broker) -> None:
    def post(path: str, **body: object) -> dict[str, object]:
        return json.loads(broker.http("POST", f"/streams/v1/{path}", json.dumps(body))[1])

    queue = broker.queue()
    broker.push(queue)
    message = broker.take(queue, consumerGroup="sum", subscriptionMode="all")
    query = post("queries", name="sum", source_queue=queue, config_hash="1")["query_id"]
    place = {"query_id": query, "partition_id": message["partitionId"]}
    assert post("cycle", **place, consumer_group="sum",
                state_ops=[{"type": "upsert", "key": "k", "value": 1}],
                push_items=[{"queue": "sums", "payload": 1}],
                ack={name: message[name] for name in ("transactionId", "leaseId")})["success"]
    post("state/get", **place)
    post("state/partitions", query_id=query)
    post("claim", query_id=query, partition_ids=[message["partitionId"]], consumer_group="sum")
    post("queries", name="sum", source_queue=queue, config_hash="2")


def system(broker: Broker) -> None:
    def experiment_has_results() -> bool:
        broker.push("split")
        broker.take("split", autoAck="true")
        return bool(broker.get("/system/candidates")["routes"][1]["experiment"]["groups"])

    broker.push("canary")
    broker.take("canary")
    eventually(experiment_has_results)
    stop = broker.sql("select stop from queen.experiments")
    broker.sql(f"select queen.stop_split('{stop}', gen_random_uuid(), 'split', 'it is slow', false)")
    eventually(lambda: broker.get("/system/candidates")["routes"][1]["stopped"])
    broker.native("DELETE", f"/system/stops/{stop}")
    for probe in ("/health", "/health/ready"):  # they time out on a busy machine
        eventually(lambda: broker.http("GET", probe)[0] == 200)
    broker.post("/system/maintenance", enabled=False)
    broker.post("/system/maintenance/pop", enabled=False)
    broker.post("/system/kv-timers", kv=True)
    with (broker.folder / "queen.yaml").open("a") as file:
        file.write("log: {level: warning}\n")
    broker.post("/system/reload")
    broker.http("POST", "/auth/logout")
    tenant = broker.using(tenant=str(uuid.uuid4()))
    tenant.post("/resources/tenant/freeze")
    tenant.native("DELETE", "/resources/tenant/freeze")
    tenant.native("DELETE", "/resources/tenant")


def mesh(broker: Broker) -> None:
    path = "/internal/api/inter-instance/stats"
    peer = CheckedBroker(MESH, beside=broker)
    eventually(lambda: json.loads(broker.http("GET", path)[1])["peers"])
    peer.stop()


def reports(broker: Broker) -> None:
    queue = Queue(broker)
    start = broker.get(queue.path + "/deliveries")["next"]
    report = {"taskName": "mail", "errorType": "Error", "error": "no", "durationMs": 5, "waitMs": 5}
    broker.ack(queue.start("dead"), "dlq", **report)
    broker.ack(queue.start("retrying"), "failed", delayMs=HOUR, **report)
    broker.post("/workers", id="w", queues=[{"name": queue.name, "tasks": ["mail"]}],
                jobs=[{"queue": queue.name, "jobId": "j"}])
    queue.push(taskName="mail")
    queue.take(consumerId="w")
    queue.job()
    queue.push(None)
    broker.get(f"/jobs/{queue.name}", all="true")
    broker.post(queue.path + "/pause")
    broker.get(queue.path + "/deliveries", **{"from": start})
    eventually(lambda: broker.get("/tasks", queue=queue.name)["tasks"])
    eventually(lambda: broker.get("/analytics/queue-lag", queue=queue.name))
    broker.post("/stats/refresh")
    read_reports(broker, queue)


def errors(broker: Broker) -> None:
    """Calls every route without a token, and with invalid input. Not all of them reject these."""
    for route in OPERATIONS:
        method, path = re.sub(r"{\w+}", str(uuid.uuid4()), route).split()
        broker.http(method, path, headers={"Authorization": ""})
        for body in ("[1]", '{"unknown": 1}'):
            broker.http(method, path + "?limit=x", body)


STAGES = (empty_reports, messaging, dead_letters, workflows, queues, groups, keys, timers, streams,
          system, mesh, reports, errors)
