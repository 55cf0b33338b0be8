"""A request that has status 200 and no effect also has a warning."""
import json
from http.client import HTTPConnection
from urllib.parse import urlsplit

from harness import Case, Queue, fence, shared_broker


def setUpModule():
    global broker
    broker = shared_broker()


def post(path, **body):
    """Returns the warning and the body."""
    connection = HTTPConnection(urlsplit(broker.url).netloc)
    connection.request("POST", "/api/v1" + path, json.dumps(body), broker.token)
    response = connection.getresponse()
    result = response.getheader("x-queen-warning", ""), response.read().decode()
    connection.close()
    assert response.status == 200, result
    return result


class Rejections(Case):
    def test_a_request_under_a_lease_that_has_ended(self):
        queue = Queue(broker)
        message = queue.start()
        broker.end_lease(message)
        current = queue.take()
        for path, body in (("/ack", fence(message)), (f"/lease/{message['leaseId']}/extend", {}),
                           ("/transaction", {"operations": [{"type": "ack", **fence(message)}]})):
            with self.subTest(path=path):
                warning, response = post(path, **body)
                self.assertRegex(warning, "^rejected: ")
        self.assertIn("rolled back", response)
        self.assertEqual(post("/ack", **fence(current))[0], "")

    def test_a_transaction_with_a_repeated_id(self):
        push = [{"type": "push", "items": [Queue(broker).item(None, transactionId="a")]}]
        self.assertEqual([post("/transaction", operations=push)[0][:9] for _ in range(2)], ["", "rejected:"])
