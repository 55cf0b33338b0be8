"""Makes a random workflow from a seed."""
import itertools
import random
from dataclasses import dataclass, field

from harness import programs as p

NEVER = 30 * p.DAY
TEN_YEARS = 3653 * p.DAY
STEP_TIMEOUT = 20


@dataclass
class Case:
    seed: int
    task: str = "workflow"
    program: list = field(default_factory=list)
    early: list = field(default_factory=list)
    """The signals that are sent before the job starts, in this order."""
    late: dict = field(default_factory=dict)
    """By a wait's name, the signal that is sent after the job has reached it."""
    patient: list = field(default_factory=list)
    """The waits whose late signals are sent only after a suspension."""
    repairs: dict = field(default_factory=dict)
    """By a wait's name, the signal that an operator sends if its timeout has killed the job."""
    messages: dict = field(default_factory=dict)
    """By a name, the topics and values that are sent after the job has reached it."""


@dataclass(frozen=True)
class Options:
    tick: int
    """A wait lasts 1 to 4 times this long."""
    branches: bool
    limits: bool
    """Whether a program may use asyncio.wait_for."""
    disturbances: tuple[str, ...]
    """The outcomes of steps during which the job or its worker is disturbed."""


def generate(seed: int, options: Options) -> Case:
    generator = _Generator(seed, options)
    generator.case.program = generator.program()
    return generator.case


@dataclass(frozen=True)
class _Place:
    depth: int = 0
    suffixes: tuple = ("",)  # of the names, in loops
    caught: bool = False
    in_step: bool = False
    in_branch: bool = False
    cancellable: bool = False

    def inner(self, **changes):
        return _Place(**{**vars(self), "depth": self.depth + 1, **changes})


class _Generator:
    def __init__(self, seed: int, options: Options) -> None:
        self.case = Case(seed)
        self.random = random.Random(seed)
        self.options, self.branches, self.tick = options, options.branches, options.tick
        self.is_gentle = "withdraw" in options.disturbances
        self.has_forked = False
        self.numbers = itertools.count(1)
        self.budget = self.random.randint(5, 14)

    def chance(self, probability):
        return self.random.random() < probability

    def name(self, prefix):
        self.budget -= 1
        return f"{prefix}{next(self.numbers)}"

    def block(self, place, least=1, most=2):
        nodes = [self.node(place) for _ in range(self.random.randint(least, most))]
        return nodes + [p.progress(1)] * self.chance(0.2)

    def program(self):
        """Most faults show in a replay, so most programs end with one. The seed chooses the rare
        kinds of program, so that a short range of seeds has each."""
        replay = [p.sleep("last", self.tick), p.step("end")]
        rare = [self.long_back_off, self.wait_in_step, self.deploy, self.trip_of_task,
                self.late_deadline]
        if (index := self.case.seed % 50) < len(rare):
            return rare[index]() + replay
        return self.block(_Place(), 2, 4) + (replay if self.chance(0.7) else [])

    def line(self, least=0):
        """Steps and waits in a row that succeed."""
        return [self.sleep(_Place()) if self.chance(0.4) else p.step(self.name("s"))
                for _ in range(self.random.randint(least, 2))]

    def deploy(self):
        """The step that follows a caught failure changes once it has run."""
        old, new = self.name("s"), self.name("s")
        changed = p.version([p.step(old)], [p.step(new, rejected=old, postpones=True)], gate=old)
        return [*self.line(), p.attempt([p.step(self.name("s"), then="declined")], [changed]),
                *self.line()]

    def late_deadline(self) -> list:
        """A branch that reads or writes beats a deadline, which passes before the replay."""
        if not self.branches:
            return self.line(1)
        deadline, ship = self.name("z"), self.name("s")
        self.case.late[ship] = deadline
        pay = [p.children(self.name("c"), 1, lazy=False, dead=[], outcomes=True), p.progress(1)]
        self.case.late["delivery"] = "delivery"
        self.case.patient.append("delivery")
        return [p.choose(p.race(pay, [p.sleep(deadline, NEVER)]),
                         {0: [p.step(ship)], 1: [p.step(self.name("s"))]}),
                p.sleep("delivery", NEVER)]

    def long_back_off(self):
        """It ends only if the job suspends."""
        if not self.branches:
            return self.line(1)
        name = self.name("w")
        self.case.late[name] = name
        self.case.patient.append(name)
        resting = p.step(self.name("s"), "declined", retries=1, backoffMs=[p.HOUR] * 2)
        return [*self.line(), p.race([resting], [p.wait(name, NEVER)])]

    def wait_in_step(self):
        name, outer = self.name("w"), self.name("n")
        wait = self.random.choice(
            [p.wait(name, NEVER), p.sleep(name, 0), p.children(name, 1, lazy=False, dead=[])])
        body = [{**wait, "rejected": f"step {outer} cannot wait for {name}"}]
        io = [p.step(self.name("s"), delayMs=8)]
        shapes = [body, [p.attempt(body)]]
        if self.branches:
            shapes += [[p.together(body, io)], [p.race(body, io)]]
        return [*self.line(), p.nest(outer, *self.random.choice(shapes))]

    def trip_of_task(self):
        """A task raises a saved failure, and its steps may wait."""
        if self.options.disturbances:  # a task can catch a shutdown
            return self.line(1)
        self.case.task = "task"
        undo = [p.step(self.name("s"), undoes=True)]
        return [p.nest(self.name("n"), *self.line(1)),
                p.attempt([p.step(self.name("s"), "declined")], undo, rethrow=True)]

    def node(self, place):
        waits = 0 if place.in_step else 1
        kinds = {self.step: 6, self.sleep: waits, self.wait: 2 * waits, self.children: waits / 2,
                 self.bug: 0 if place.in_step or place.in_branch else 1,
                 self.timed_step: 0.8, self.invoke: waits / 2}
        # The branches of an earlier fork may still run, and no work may begin beside a receive.
        if not (place.in_branch or self.has_forked) and place.suffixes == ("",):
            kinds[self.inbox] = waits
        if self.options.limits and not place.in_branch:
            kinds[self.limit] = 0.8
        if place.depth < 3 and self.budget > 0:
            kinds |= {self.attempt: 4, self.nest: 1.2, self.loop: 0.6, self.any: waits}
            if self.branches:
                kinds |= {self.together: 2.5, self.race: 2.5, self.timers: waits}
        return self.random.choices(list(kinds), list(kinds.values()))[0](place)

    def decoy(self, name, place):
        """A signal must not stand in for a step or a join."""
        if self.chance(0.15):
            self.case.early += [name + each for each in place.suffixes]

    def step(self, place, failing=False):
        name, fields, first = self.name("s"), {}, []
        self.decoy(name, place)
        if place.in_branch and self.chance(0.6):
            fields["delayMs"] = self.random.choice([0, 1, 3, 8, 20])
        if self.is_gentle and not failing and not place.cancellable and self.chance(0.4):
            return p.step(name, self.random.choice(self.options.disturbances), **fields)
        if self.chance(0.25 if place.in_step else 0.12):
            halts = "halt" in self.options.disturbances and self.chance(0.7)
            first.append("halt" if halts else "postpone")
        elif not place.in_branch and self.chance(0.04):
            first.append("unstorable")
        if self.chance(0.3 if failing else 0.1):
            retries = self.random.randint(1, 2)
            backoff = self.random.choice([0, 1, 1, p.HOUR if self.tick >= p.HOUR else 1])
            fields |= {"retries": retries, "backoffMs": [backoff] * 2}
            if place.caught and self.chance(0.5):
                fields["then"] = self.random.choice(["declined", "declined", "permanent"])
                if fields["then"] == "declined":  # the count must outlast the attempt
                    first += ["declined", "postpone"]
            else:
                first += ["declined"] * self.random.randint(1, retries)
                self.random.shuffle(first)
        elif failing or self.chance(0.3):
            first += self.random.choices(
                [["declined"], ["declined"] * 2, ["permanent"]], [5, 2, 1])[0]
        return p.step(name, *first, **fields)

    def timed_step(self, _: _Place) -> dict:
        return p.step(self.name("s"), self.random.choice(["overrun", "overrun", "late", "value"]),
                      timeoutMs=STEP_TIMEOUT, retries=self.random.choice([None, 1]))

    def invoke(self, place: _Place) -> dict:
        return p.invoke(self.name("i"), dead=[1] * self.chance(0.5 if place.caught else 0.1),
                        options={"cancelOnTimeout": not place.in_branch and self.chance(0.5)})

    def inbox(self, place: _Place) -> dict:
        """Receives that must get their messages in order, after some that must get none."""
        topics = [f"t{next(self.numbers)}" for _ in range(self.random.randint(1, 2))]
        body = []
        if self.chance(0.3):
            body.append(p.attempt([p.receive(self.name("r"), topics, self.duration())]))
        if self.chance(0.6):
            body.append(p.first(self.name("f"), lost=[p.receive(self.name("r"), topics, NEVER)],
                                won=[p.sleep(self.name("z"), self.tick)]))
        body.append(p.step(trigger := self.name("s"), delayMs=20))
        messages = [(self.random.choice(topics), self.name("m"))
                    for _ in range(self.random.randint(1, 3))]
        self.case.messages[trigger] = messages
        if self.case.seed % 3:  # the job only waits, while the race's loser is its newest receive
            body.append(p.sleep(f"after {trigger}", self.tick))
        for message in messages:
            body += [{**p.receive(self.name("r"), topics, TEN_YEARS), "gets": message},
                     *self.line()[:1]]
        return p.attempt(body, catches="declined")

    def duration(self):
        return self.random.randint(1, 4) * self.tick

    def sleep(self, place):
        name = self.name("z")
        if self.chance(0.2):  # a signal ends it
            self.arrange(name, name, place)
            return p.sleep(name, TEN_YEARS)
        return p.sleep(name, until=0) if self.chance(0.1) else p.sleep(name, self.duration())

    def arrange(self, name, signal, place):
        is_early = self.chance(0.35)
        for suffix in place.suffixes:
            if is_early:
                self.case.early.append(signal + suffix)
            else:
                self.case.late[name + suffix] = signal + suffix

    def wait(self, place, signals=None):
        name = self.name("w")
        signal = self.random.choice(signals or [name])
        if self.chance(0.5 if place.caught else 0.2):
            self.case.repairs |= {name + each: signal + each for each in place.suffixes}
            return p.wait(name, self.duration(), signals)
        self.arrange(name, signal, place)
        return p.wait(name, self.duration() if self.chance(0.3) else NEVER, signals)

    def any(self, place):
        signals = [f"{each}{next(self.numbers)}" for each in ("yes", "no")]
        if self.chance(0.2):  # of two early signals, the first counts
            self.case.early += [signal + suffix for suffix in place.suffixes
                                for signal in self.random.sample(signals, 2)]
            on = p.wait(self.name("w"), NEVER, signals)
        else:
            on = self.wait(place, signals)
        cases = {each: self.block(place.inner(), 1, 1) for each in signals}
        return p.choose(on, cases)

    def limit(self, _):
        return p.limit(10, p.step(self.name("s"), delayMs=p.HOUR))

    def children(self, place):
        name, count = self.name("c"), self.random.randint(0, 3)
        self.decoy(name, place)
        dead = [n for n in range(count) if self.chance(0.2)]
        return p.children(name, count, lazy=self.chance(0.5), dead=dead,
                          outcomes=not dead and self.chance(0.6))

    def bug(self, _):
        return p.bug(self.name("b"), fatal=self.chance(0.4))

    def attempt(self, place):
        inner = place.inner(caught=True)
        body = self.block(inner, 0, 1)
        if self.chance(0.7) or all(each["op"] == "progress" for each in body):
            body.append(self.step(inner, failing=True))
        always = None
        if not place.cancellable and self.chance(0.2):
            always = [p.step(self.name("s"))]
        return p.attempt(body, self.block(place.inner(), 0, 2),
                         self.random.choice(["errors", "errors", "declined"]),
                         rethrow=self.chance(0.25), always=always)

    def nest(self, place):
        return p.nest(self.name("n"), *self.block(place.inner(in_step=True)))

    def loop(self, place):
        self.budget -= 3
        suffixes = tuple(f"{each}.{n}" for each in place.suffixes for n in range(2))
        return p.loop(2, *self.block(place.inner(suffixes=suffixes, depth=place.depth + 2)))

    def fork(self, place, **changes):
        self.has_forked = True
        inner = place.inner(in_branch=True, **changes)
        return [self.block(inner) for _ in range(self.random.choice([2, 2, 3]))]

    def together(self, place):
        return p.together(*self.fork(place))

    def timers(self, place):
        self.has_forked = True
        return p.together(*([self.sleep(place), self.step(place.inner(in_branch=True))]
                            for _ in range(2)))

    def race(self, place):
        cancel = self.chance(0.4)
        branches = self.fork(place, cancellable=place.cancellable or cancel)
        if self.chance(0.3) and not place.in_step:
            branches.insert(0, [p.wait(self.name("w"), NEVER)])
        cases = {n: [p.step(self.name("s"))] for n in range(len(branches))}
        return p.choose(p.race(*branches, cancel=cancel), cases)
