"""Crosses causes with kinds of queues, rates and tolerances. alarm_model.py derives the level of each minute."""
import json
from itertools import product

import progress_test
from alarm_causes import CAUSES, Json
from alarm_model import Model
from alarm_simulation import MINUTE, Simulation
from harness import Case
from support.runner import slow
from support.waiting import eventually

TENANT = "00000000-0000-0000-0000-000000000001"
# The cause, the shape, the jobs a minute, and the tolerated minutes.
Scenario = tuple[str, str, float, int]
SCENARIOS: list[Scenario] = [
    row for name, cause in CAUSES.items() for row in product([name], cause.shapes, [4, 0.5], [0, 10])]
PARTS = 7  # it is odd, so that each part has every rate and tolerance


def setUpModule() -> None:
    global broker
    progress_test.setUpModule()
    broker = progress_test.broker


def fire_timers() -> None:
    broker.push("wakes-the-timer-driver", delayMs=1)
    eventually(lambda: broker.sql("select count(*) from queen.log_timers where deliver_at <= queen._clock()") == "0")


def run_minute(simulations: list[Simulation], now: int) -> dict[str, Json]:
    """Returns the worst condition of each queue, including its failure hooks."""
    progress_test.clock.advance(1)  # the work must be later than the last check
    fire_timers()
    broker.post("/push", items=[item for each in simulations for item in each.produce(now)])
    for each in simulations:
        each.work(now)
    # The broker records polls at intervals of real time.
    broker.sql("; ".join(
        f"select queen._note_event({each.queue.id}, 'polled', '{each.group.get('consumerGroup', '__QUEUE_MODE__')}')"
        for each in simulations if each.polled == now))
    broker.get("/tasks", minutes=1)  # stores the task statistics
    broker.get("/workers")  # stores the reports
    progress_test.clock.advance_with_heartbeats(MINUTE - 1)
    for each in simulations:
        each.report_wait()
    broker.get("/workers")
    broker.post("/stats/refresh")
    broker.sql("select queen.check_progress_v2()")  # one refresh repeats only some of the checks
    report = json.loads(broker.sql(f"set local jit = off; select queen.tenant_conditions_v1('{TENANT}', 10000)"))
    return {each["queue"].removesuffix("$failures"): each for each in reversed(report["conditions"])}


class Levels(Case):
    def simulate(self, rows: list[Scenario]) -> None:
        simulations = [Simulation(broker, CAUSES[row[0]], *row[1:]) for row in rows]
        for each in simulations:
            self.addCleanup(broker.native, "DELETE", each.queue.path)
        models = dict(zip(rows, map(Model, simulations)))
        wrong, certain = {}, set()
        for now in range(20):
            worst = run_minute(simulations, now)
            for row, model in models.items():
                found, right = worst.get(model.run.queue.name, {}), model.levels(now + 1)
                certain |= right if len(right) == 1 else set()
                if found.get("level") not in right:
                    wrong.setdefault(row, f"{row}, minute {now + 1}: {found.get('level')} instead of {right}. "
                                          f"{found.get('message')}")
        self.assertFalse(len(wrong), "\n" + "\n".join(wrong.values()))
        self.assertEqual(certain, {None, "warning", "critical"})

    def simulate_parts(self, *parts: int) -> None:
        for part in parts:
            with self.subTest(part):
                self.simulate(SCENARIOS[part::PARTS])
            self.doCleanups()

    def test_the_level_follows_what_happened_to_the_jobs(self) -> None:
        self.simulate(SCENARIOS[::3 * PARTS])

    @slow
    def test_parts_0_to_2(self) -> None:
        self.simulate_parts(0, 1, 2)

    @slow
    def test_parts_3_and_4(self) -> None:
        self.simulate_parts(3, 4)

    @slow
    def test_parts_5_and_6(self) -> None:
        self.simulate_parts(5, 6)
