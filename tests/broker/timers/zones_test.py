"""Time zones that PostgreSQL lacks, as its images lack the old names."""
from harness import Broker, Case, Queue
from support.waiting import eventually


def setUpModule():
    global broker
    broker = Broker()
    broker.sql("create or replace function queen._renamed_zone(p_zone text) returns text language sql as "
               "$$ select case p_zone when 'Asia/Old' then 'Asia/Kolkata' end $$")


def schedule(queue, zone):
    return broker.call("POST", "/timers", [{"op": "schedule", "queue": queue.name, "timerKey": "daily", "txn": "t",
                                            "cron": "0 9 * * *", "timezone": zone, "payload": "e30="}])


def store_zone(queue, zone):
    broker.sql(f"""update queen.log_timers set recurrence = recurrence || '{{"timezone": "{zone}"}}' """
               f"where queue = '{queue.name}'")


def pass_time(queue):
    """Returns the timer after it has been due."""
    queue.make_timers_due()
    eventually(lambda: broker.sql(f"select deliver_at > now() from queen.log_timers where queue = '{queue.name}'")
               == "t")
    return queue.timers()[0]


class Zones(Case):
    def test_an_old_name_means_its_present_zone(self):
        queue = Queue(broker)
        self.assertEqual([schedule(queue, zone)[0] for zone in ("Asia/Nowhere", "Asia/Old")], [400, 200])
        self.assertIn("T03:30:00", pass_time(queue)["deliverAt"])

    def test_a_schedule_rests_while_its_zone_is_missing(self):
        queue = Queue(broker)
        schedule(queue, "Asia/Kolkata")
        store_zone(queue, "Asia/Nowhere")
        for _ in range(2):  # the first time was computed with the zone
            pass_time(queue)
            self.assertIn("Asia/Nowhere", queue.conditions()["zone_missing"]["message"])
        store_zone(queue, "Asia/Kolkata")
        self.assertIn("T03:30:00", pass_time(queue)["deliverAt"])
        self.assertNotIn("zone_missing", queue.reasons())
        self.assertEqual(len(queue.pop(batch=10)), 1)
