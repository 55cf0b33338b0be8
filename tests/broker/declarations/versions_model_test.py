"""Seeded deploys, stops, kills and outages, compared with a model of the three rules for declarations."""
import random
import uuid
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from declared import DEFAULTS, MINUTE, RETENTION, Declared, Json
from support.seeds import seeded

ENCRYPTION = "encryptionEnabled"
VALUES = {"maxRunning": [2, 20, 200], "retryLimit": [1, 2], "leaseTime": [9, 50], ENCRYPTION: [True, False]}


def setUpModule() -> None:
    Declared.start_broker()


@dataclass(eq=False)
class Worker:
    version: int
    id: str


class Model:
    def __init__(self) -> None:
        self.versions: list[Json | None] = []  # in the order of their first appearance
        self.silence: dict[Worker, int] = {}  # of each live worker
        self.current = self.newest = -1
        self.declared: Json = {}
        self.seen: set[tuple[str, object]] = set()  # the values of the versions that have applied
        self.ended: set[str] = set()  # the options whose protection the last declaration has ended
        self.overrides: Json = {}
        self.encrypted = False  # below the operator's value
        self.events: Counter[str] = Counter()

    def pass_time(self, milliseconds: int) -> None:
        self.silence = {worker: time + milliseconds for worker, time in self.silence.items()
                        if time + milliseconds < RETENTION}

    def declare(self, worker: Worker) -> bool:
        """Returns whether the worker's version applies."""
        self.silence[worker], self.ended = 0, set()
        if worker.version < max(each.version for each in self.silence):
            self.events["an older version waits"] += 1
            return False
        options, was_encrypted = self.versions[worker.version] or {}, self.options()[ENCRYPTION]
        new = {name for name, _ in options.items() - self.seen}
        cause = "a new version with an old value" if worker.version > self.newest else "a rollback"
        for name, _ in options.items() - self.declared.items():
            if name in self.overrides:
                self.events["an override ends" if name in new else f"{cause} keeps an override"] += 1
        self.ended = new & self.overrides.keys()
        self.overrides = {name: value for name, value in self.overrides.items() if name not in new}
        if ENCRYPTION in options and (options[ENCRYPTION] or ENCRYPTION in new or not self.options()[ENCRYPTION]):
            self.events[f"encryption goes to {options[ENCRYPTION]}"] += self.encrypted != options[ENCRYPTION]
            self.encrypted = options[ENCRYPTION]
        else:
            self.events[f"{cause} keeps encryption"] += self.encrypted and ENCRYPTION in options
            self.events["an omission keeps encryption"] += self.encrypted and ENCRYPTION not in options
        self.events["a rollback"] += worker.version < self.current
        self.current, self.newest, self.declared = worker.version, max(self.newest, worker.version), options
        self.seen |= options.items()
        if was_encrypted and not self.options()[ENCRYPTION]:
            self.ended.add(ENCRYPTION)
        return True

    def options(self) -> Json:
        return {**DEFAULTS, "maxRunning": 0, "rate": "", **self.declared, ENCRYPTION: self.encrypted, **self.overrides}


class RandomDeploys(Declared):
    @seeded(range(1, 3), many=range(1, 5))
    def test_the_three_rules(self, seeds: Sequence[int]) -> None:
        events = Counter()
        for seed in seeds:
            with self.subTest(seed=seed):
                self.setUp()
                self.choose, self.model, self.running = random.Random(seed), Model(), []
                self.start()
                for _ in range(150):
                    self.choose.choice([self.start, self.drain, self.stop_one, self.stop_one, self.kill, self.minute,
                                        self.minute, self.minute, self.outage, self.configure])()
                events += self.model.events
        self.assertEqual(len(events), 10, events)

    def repeat(self, worker: Worker) -> None:
        options, applies = self.model.versions[worker.version], self.model.declare(worker)
        reported: set[str] = set()  # to a producer, which is the first to change these values
        if applies and self.model.newest > 1 and self.choose.random() < 0.2:  # a producer has other values
            self.declare_once({"maxRunning": 77, "rate": "1/s"})
            reported = self.warned_of() & self.model.ended
            self.set_timer("@yearly")
        self.assertEqual(self.declare(options, worker=worker.id) != "waiting", applies)
        self.assertEqual(self.warned_of() | reported, self.model.ended, self.warnings)
        self.schedule(f"{worker.version} 0 29 2 *", worker.id)
        self.check()
        for name, value in (options or {}).items():
            self.assertEqual(f"{name} is" in self.detail, value != self.model.options()[name], self.detail)

    def warned_of(self) -> set[str]:
        return {name for name in VALUES if f" {name}=" in str(self.warnings)}

    def check(self) -> None:
        self.assert_options(**self.model.options())
        self.assertEqual(self.crons(), [f"{self.model.current} 0 29 2 *"])

    def start(self) -> None:
        choose, versions = self.choose, self.model.versions
        options = {name: choose.choice(values) for name, values in VALUES.items() if choose.random() < 0.7}
        if versions and choose.random() < 0.6:
            options = choose.choice([None, *versions])
        if options not in versions:
            versions.append(options)
        self.running.append(Worker(versions.index(options), str(uuid.uuid4())))
        self.repeat(self.running[-1])

    def drain(self) -> None:
        self.start()
        self.stop_cleanly(self.running.pop())

    def stop_one(self) -> None:
        if len(self.running) > 1:
            self.stop_cleanly(self.running.pop(self.choose.randrange(len(self.running))))

    def stop_cleanly(self, worker: Worker) -> None:
        self.stop(worker.id)
        del self.model.silence[worker]
        self.check()

    def kill(self) -> None:
        if self.running:
            self.running.remove(self.choose.choice(self.running))

    def minute(self) -> None:
        self.clock.advance_with_heartbeats(MINUTE)
        self.model.pass_time(MINUTE)
        self.repeat_all()

    def outage(self) -> None:
        """Workers may reach a broker before its first heartbeat."""
        self.clock.advance(self.choose.choice([1, 7, 60]) * MINUTE)
        for step in self.choose.sample([self.repeat_all, lambda: self.clock.advance_with_heartbeats(0)], 2):
            step()

    def repeat_all(self) -> None:
        for worker in self.choose.sample(self.running, len(self.running)):
            self.repeat(worker)

    def configure(self) -> None:
        name, overrides = self.choose.choice(list(VALUES)), self.model.overrides
        change = {name: self.choose.choice([None, *VALUES[name]])}
        if self.choose.random() < 0.7:
            self.queue.configure(**change)
        else:
            self.replace(**change)
            overrides = {kept: overrides.get(kept) for kept in ("maxRunning", ENCRYPTION)}
            if name == ENCRYPTION and not change[name]:  # a replacement cannot switch it off
                change = {}
        self.model.overrides = {name: value for name, value in (overrides | change).items() if value is not None}
        self.check()
