"""Since when a condition says that its problem has lasted. The tests move the database's clock."""
import progress_test
from harness import HOUR, Queue
from progress_test import Progress, age, end, minutes, wait
from support.waiting import eventually


def setUpModule() -> None:
    global broker
    progress_test.setUpModule()
    broker = progress_test.broker


class Onsets(Progress):
    def test_failures_go_back_beyond_their_window_but_not_to_an_earlier_incident(self) -> None:
        queue = self.queue()
        for failures, length in (10, 5), (1, 20), (40, 40):
            for _ in minutes(length, 5):
                queue.work(20)
                queue.add(failures)
                end(queue.run(failures), "dlq", errorType="AuthError")
        self.assertEqual([age(queue, reason) for reason in ("failing", "jobs_lost", "dead_letters")], [40, 40, 65])

    def test_events_are_one_incident_until_they_stop(self) -> None:
        queue = self.queue()
        for length in 12, 4:
            for _ in minutes(length, 4):
                broker.sql(f"select queen._note_event({queue.id}, 'dropped')")  # a broker does that in real time
            self.assertEqual(age(queue, "dropped"), length)
            wait(4, 4)

    def test_losses_to_retention_begin_with_the_first_that_is_counted(self) -> None:
        queue = self.queue()
        queue.work()
        for length in 60, 20:
            for _ in minutes(length, 20):
                queue.add(2)
                broker.sql("select queen.log_retention_step_v1(id, 'infinity', null, 1000, 'retention') "
                           f"from {queue.partitions} p")
            self.assertEqual(age(queue, "expired"), length)
            progress_test.refresh_after(HOUR)

    def test_a_second_pause_keeps_the_time_of_the_first_until_a_resume(self) -> None:
        queue = self.queue()
        for actions, expected in (["pause"], 2), (["pause"], 4), (["resume", "pause"], 2):
            for action in actions:
                broker.post(f"{queue.path}/{action}")
            wait(2, 2)
            self.assertEqual(age(queue, "paused"), expected)

    def test_a_consumer_is_missed_once_a_message_is_due(self) -> None:
        queue = Queue(broker, delayedProcessing=180)
        queue.push()
        wait(10, 5)
        self.assertEqual(age(queue, "no_consumer"), 7)

    def test_retention_does_not_shorten_the_time_without_a_consumer(self) -> None:
        queue = Queue(broker, retentionEnabled=True, retentionSeconds=290)
        broker.ack(queue.start(None))
        for _ in minutes(15, 5):
            broker.sql("select queen.log_retention_step_v1(id, queen._clock() - interval '290 s', null, 1000, "
                       f"'retention') from {queue.partitions} p")
            queue.push(None)
        queue.push(None)  # the others have expired, so the broker's own retention may remove them at any time
        eventually(lambda: broker.sql(f"delete from queen.queue_events where queue_id = {queue.id} and kind = 'polled' "
                                      "returning 1").startswith("1"))  # the broker records the pop in real time
        self.assertEqual(age(queue, "no_consumer"), 15)
