"""The proxy adds no fault that a scenario has not asked for."""
import socket

from .scenario import Scenario


class CutOffRequests(Scenario):
    def test_a_renewal_without_its_body_does_not_extend_the_lease_by_the_default(self):
        self.create_queue(leaseTime=30)
        self.broker.push(self.queue, [1])
        [message] = self.broker.call(f"pop/queue/{self.escaped_queue}?wait=true")["messages"]
        deadline = f"select visible_at from queen.log_runs where lease = '{message['leaseId']}'"
        before = self.broker.sql(deadline)
        with socket.create_connection(self.proxy().server_address) as worker:
            worker.sendall(f"POST /api/v1/lease/{message['leaseId']}/extend HTTP/1.1\r\n"
                           "Content-Length: 14\r\n\r\n".encode())
            worker.shutdown(socket.SHUT_WR)
            response = worker.recv(100)
        self.assertTrue(before)
        self.assertEqual((self.broker.sql(deadline), response), (before, b""))
