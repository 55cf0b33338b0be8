"""A random program of waits ends in the same way if its worker stays away until all is stored."""
import itertools
from collections.abc import Sequence
from random import Random

from harness import programs as p
from harness.absence import History, Operation, child, play
from harness.flows import FlowScenario, also
from support.seeds import seeded

HOURS = 3
TOPICS = ("x", "y")


class _Generator:
    """Only the waits that a job reaches at once have deadlines and children. A later one would
    begin when the worker returns, and so have another deadline."""

    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self._numbers = itertools.count(1)
        self._events = ["hour"] * HOURS

    def history(self) -> History:
        program = [self._fork(0, is_first=True), *self._line(2, is_first=False)]
        self._random.shuffle(self._events)
        return History(program, self._events)

    def _line(self, depth: int, is_first: bool) -> list[Operation]:
        return [self._operation(depth, is_first and index == 0)
                for index in range(self._random.randint(1, 2))]

    def _fork(self, depth: int, is_first: bool) -> Operation:
        fork = self._random.choice([p.first, p.first, p.every])
        branches = {name: self._line(depth + 1, is_first)
                    for name in "abc"[:self._random.randint(2, 3)]}
        return fork(f"fork {next(self._numbers)}", **branches)

    def _operation(self, depth: int, is_first: bool) -> Operation:
        if depth < 2 and self._random.random() < 0.25:
            return self._fork(depth, is_first)
        number = next(self._numbers)
        name = f"w{number}"
        # The minutes keep two deadlines apart.
        deadline = self._random.randrange(HOURS) * p.HOUR + (5 + number) * 60_000
        timeout = deadline if is_first and self._random.random() < 0.5 else p.DAY
        kind = self._random.choice(["signal", "send", *["sleep", "end"] * is_first])
        if kind == "sleep":
            return p.sleep(name, deadline)
        topic = self._random.choice(TOPICS)
        self._events.append(f"{kind} {topic if kind == 'send' else name}")
        if kind == "signal":  # it has no deadline, because a stored signal is never too late
            return p.wait(name)
        return p.attempt([p.receive(name, topic, timeout) if kind == "send"
                          else child(name, timeoutMs=timeout)])


@also(plain=True, captured=True)
class Absence(FlowScenario):
    def check(self, seeds: Sequence[int]) -> None:
        self.own_app().start()
        histories = [_Generator(seed).history() for seed in seeds]
        present, away = (play(self.app, histories, is_away) for is_away in (False, True))
        for seed, history, expected, result in zip(seeds, histories, present, away):
            with self.subTest(seed=seed):
                self.assertEqual(result, expected, history)

    @seeded(range(5), many=[*range(20), *range(100, 400)])
    def test_the_outcome_does_not_depend_on_the_worker(self, seeds: Sequence[int]) -> None:
        self.check(seeds)

    def test_nor_does_it_if_a_race_precedes_one_of_two_receives_for_a_topic(self) -> None:
        self.check(range(297, 298))
