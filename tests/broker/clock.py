"""A database session that stays open, and a database clock that only the test moves."""
import unittest

from harness import Broker
from support.psql import Connection

BROKER = "00000000-0000-0000-0000-00000000c10c"


class Session(Connection):
    """It ends with the module."""

    def __init__(self, broker: Broker) -> None:
        super().__init__(broker.conninfo)
        unittest.addModuleCleanup(self.close)


class Clock:
    """Replaces queen._clock(). `now` counts milliseconds from a full hour."""

    def __init__(self, broker: Broker) -> None:
        self.session, self.now = Session(broker), 1
        start = self.session.run("select date_trunc('hour', now(), 'UTC') + interval '1 hour'")
        self.session.run(f"""
            create sequence public.test_time;
            select setval('public.test_time', 1);
            create or replace function queen._clock() returns timestamptz language sql volatile
            return timestamptz '{start}' + pg_sequence_last_value('public.test_time') * interval '1 ms'""")

    def advance_with_heartbeats(self, milliseconds: int) -> None:
        """After a plain `advance`, the brokers' heartbeats show an outage."""
        self.session.run(f"""
            select queen.broker_heartbeat_v1('{BROKER}');
            update queen.brokers set seen_at = seen_at + interval '{milliseconds} ms' where process = '{BROKER}'""")
        self.advance(milliseconds)

    def advance(self, milliseconds: int) -> None:
        self.now += milliseconds
        self.session.run(f"select setval('public.test_time', {self.now})")
