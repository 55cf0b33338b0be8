"""Crosses causes with kinds of queues, rates and tolerances. alarm_model.py derives the level of each minute."""
import json
from itertools import product

import progress_test
from alarm_model import Cause, Simulation
from harness import Case
from support.runner import slow

TENANT = "00000000-0000-0000-0000-000000000001"
UNORDERED, TASKS = ("tasks", "keyed"), ("tasks", "keyed", "ordered")
DONE = ("complete", 0)
TWO = ("t", "other")
CAUSES = {
    "nothing is wrong": Cause(),
    "every attempt fails": Cause(lambda job, now: ("fail", 0.5 * 2 ** job.attempts)),
    "the same with a long back-off": Cause(lambda job, now: ("fail", 60)),
    "the same between visits of the worker": Cause(lambda job, now: ("fail", 1),
                                                   lambda now: "served" if now % 4 == 2 else "absent"),
    "an outage ends": Cause(lambda job, now: ("fail", 1) if now < 13 else DONE),
    "one task of two fails": Cause(lambda job, now: ("fail", 2) if job.task == "t" else DONE, tasks=TWO),
    "one job in seven fails once": Cause(lambda job, now: DONE if job.number % 7 or job.attempts else ("fail", 0.5)),
    "one job always fails": Cause(lambda job, now: ("fail", 1) if job.number == 6 else DONE),
    "the second step fails": Cause(lambda job, now: ("fail a step", 60), shapes=UNORDERED, tracked=True),
    "one task crashes its workers": Cause(lambda job, now: ("crash", 0.5) if job.task == "t" else DONE, tasks=TWO,
                                          shapes=TASKS),
    "no worker knows one task": Cause(lambda job, now: ("unknown", 2) if job.task == "t" else DONE, tasks=TWO,
                                      shapes=TASKS),
    "jobs hang in all slots": Cause(lambda job, now: ("hang", 0), slots=2),
    "jobs hang with slots to spare": Cause(lambda job, now: ("hang", 0), shapes=UNORDERED),
    "jobs hang at the limit": Cause(lambda job, now: ("hang", 0), options={"maxRunning": 2}, shapes=UNORDERED),
    "one job hangs": Cause(lambda job, now: ("hang", 0) if job.number == 6 else DONE),
    "jobs poll": Cause(lambda job, now: ("postpone", 2), shapes=UNORDERED),
    "one long hold": Cause(lambda job, now: ("hold", 15) if now < 4 else DONE, shapes=TASKS),
    "an endless hold": Cause(lambda job, now: ("hold", 1), shapes=TASKS),
    "a pause ends": Cause(queue=lambda now: "paused" if now < 14 else "idle" if now < 17 else "served"),
    "an outage is paused": Cause(lambda job, now: ("fail", 60), lambda now: "paused" if now > 3 else "served"),
    "the worker is gone": Cause(queue=lambda now: "absent"),
    "the worker takes nothing": Cause(queue=lambda now: "idle"),
    "drained every eight minutes": Cause(queue=lambda now: "absent" if now % 8 else "served"),
    "most jobs expire": Cause(lambda job, now: ("expire", 0) if job.number % 3 else DONE, shapes=TASKS),
    "jobs expire under a ttl": Cause(lambda job, now: ("expire", 0), options={"ttl": 86400}, shapes=UNORDERED),
    "jobs die under a ttl": Cause(lambda job, now: ("die", 0), options={"ttl": 86400}, shapes=UNORDERED),
    "jobs die as expected": Cause(lambda job, now: ("die", 0), options={"lossExpected": True}, shapes=UNORDERED),
    "a few jobs die": Cause(lambda job, now: DONE if job.number % 4 else ("die", 0)),
}
# Jobs a minute, and tolerated minutes.
LOADS = [(4, 0), (0.5, 10), (4, 10), (0.5, 0)]


def setUpModule() -> None:
    global broker
    progress_test.setUpModule()
    broker = progress_test.broker


def run_minute(simulations: list[Simulation], now: int) -> dict[str, progress_test.Json]:
    """Returns the worst condition of each queue."""
    broker.post("/push", items=[item for each in simulations for item in each.produce(now)])
    for each in simulations:
        each.work(now)
    # The broker records polls at intervals of real time.
    broker.sql("; ".join(
        f"select queen._note_event({each.queue.id}, 'polled', '{each.group.get('consumerGroup', '__QUEUE_MODE__')}')"
        for each in simulations if each.polled == now))
    progress_test.wait(1)
    broker.sql("select queen.check_progress_v1()")  # one refresh repeats only some of the checks
    report = json.loads(broker.sql(f"set local jit = off; select queen.tenant_conditions_v1('{TENANT}', 10000)"))
    return {each["queue"]: each for each in reversed(report["conditions"])}


class Levels(Case):
    def simulate(self, shift: int) -> None:
        """Each pair of a cause and a shape gets one of the loads, and `shift` chooses which."""
        pairs = [pair for name, cause in CAUSES.items() for pair in product([name], cause.shapes)]
        rows = [(*pair, *LOADS[(n + shift) % len(LOADS)]) for n, pair in enumerate(pairs)]
        simulations = {row: Simulation(broker, CAUSES[row[0]], *row[1:]) for row in rows}
        for each in simulations.values():
            self.addCleanup(broker.native, "DELETE", each.queue.path)
        wrong, certain = {}, set()
        for now in range(20):
            worst = run_minute(list(simulations.values()), now)
            for row, each in simulations.items():
                found, right = worst.get(each.queue.name, {}), each.levels(now + 1)
                certain |= right if len(right) == 1 else set()
                if found.get("level") not in right:
                    wrong.setdefault(row, f"{row}, minute {now + 1}: {found.get('level')} instead of {right}. "
                                          f"{found.get('message')}")
        self.assertFalse(len(wrong), "\n" + "\n".join(wrong.values()))
        self.assertEqual(certain, {None, "warning", "critical"})

    def test_the_level_follows_what_happened_to_the_jobs(self) -> None:
        self.simulate(0)

    @slow
    def test_the_same_with_the_other_loads(self) -> None:
        for shift in range(1, len(LOADS)):
            with self.subTest(shift):
                self.simulate(shift)
            self.doCleanups()
