"""The reference interpreter. It runs a program once, straight through, in every possible order.

A state is the program's rest, as nested tuples, and the branches that nothing waits for any more.
The world decides how a step ends, so the interpreter takes that from the observed effects.
"""
from itertools import product


def entries(program, suffix="", within=(), cancellable=False):
    """Yields the names of a program's steps, waits and joins, each with its operation and place."""
    for node in program:
        kind = node["op"]
        if kind in ("step", "sleep", "wait", "children", "receive", "invoke", "first"):
            yield node["name"] + suffix, {
                **node, "suffix": suffix, "within": within, "cancellable": cancellable}
        suffixes = [f"{suffix}.{n}" for n in range(node["times"])] if kind == "loop" else [suffix]
        blocks = [node.get(key, ()) for key in ("body", "handler", "always", "old", "new")]
        blocks += [[node["on"]], *node["cases"].values()] if kind == "choose" else []
        step = (node["name"] + suffix,) if kind == "step" else ()
        blocks += node["branches"].values() if kind == "first" else node.get("branches", ())
        for block in blocks:
            for each in suffixes:
                yield from entries(block, each, within + step,
                                   cancellable or kind in ("limit", "first")
                                   or node.get("cancel", False))


def allows(case, effects, ending, never, cancelled):
    """Whether the program can have `effects`, in their order, and then end with `ending`.

    effects: (step, result) for each function that has run. The result is None if it did not end.
    ending: A result, which is ("value", JSON value) or ("error", label). None allows any rest.
    never: A wait of this length does not time out.
    cancelled: The joins whose children a compensation may have cancelled.
    """
    reference = _Reference(case, effects, never, cancelled)
    first = (0, reference.settle(reference.block(case.program, "")))
    seen, pending = {first}, [first]
    while pending:
        done, (main, *others) = pending.pop()
        if done == len(effects) and not ending:
            return True
        if _has_ended(main):
            if done == len(effects) and main == (ending[0], _freeze(ending[1])):
                return True
            continue
        terms = (main, *others)
        for index, term in enumerate(terms):
            for after, changed in reference.moves(term, done):
                state = (after, reference.settle(*terms[:index], changed, *terms[index + 1:]))
                if state not in seen:
                    seen.add(state)
                    pending.append(state)
    return False


def _freeze(value):
    return tuple(map(_freeze, value)) if isinstance(value, (list, tuple)) else value


def _has_ended(term):
    return term[0] in ("value", "error")


class _Reference:
    """A term is a result, ("ready", name), ("running", name), ("timer",), ("together", terms),
    ("race", terms) or ("then", term, continuation). That names a method and its first arguments."""

    def __init__(self, case, effects, never, cancelled):
        self.case, self.effects, self.never, self.cancelled = case, effects, never, cancelled
        self.entries = dict(entries(case.program))
        self.results = dict(effects)
        self.constants = {}
        self.detached = []

    def key(self, value):
        """Terms are hashed, so they refer to the parts of the program by a key."""
        return self.constants.setdefault(id(value), (id(value), value))[0]

    def block(self, nodes, suffix):
        return self.next(self.key(nodes), suffix, (), None)

    def start(self, node, suffix):
        kind = node["op"]
        if kind == "step" and "body" in node:
            return self.block(node["body"], suffix)
        if kind in ("together", "race"):
            return kind, tuple(self.block(each, suffix) for each in node["branches"])
        if kind == "first":
            race = "race", tuple(self.block(each, suffix) for each in node["branches"].values())
            return "then", race, ("name_winner", tuple(node["branches"]))
        if kind == "attempt":
            caught = "then", self.block(node["body"], suffix), ("catch", self.key(node), suffix)
            return "then", caught, ("always", self.key(node), suffix)
        if kind == "choose":
            return "then", self.start(node["on"], suffix), ("choose", self.key(node), suffix)
        if kind == "limit":
            race = "race", (self.block(node["body"], suffix), ("timer",))
            return "then", race, ("keep", ("value", "gave up"))
        if kind == "progress":
            return ("timer",)
        if kind == "version":
            return self.block(node["old"], suffix)
        if kind == "loop":
            return self.repeat(self.key(node), suffix, (), None)
        return ("value", None) if kind == "bug" else ("ready", node["name"] + suffix)

    def next(self, key, suffix, values, result):
        if result and result[0] == "error":
            return result
        nodes, values = self.constants[key][1], values + (result or ())[1:]
        if len(values) == len(nodes):
            return "value", values
        return "then", self.start(nodes[len(values)], suffix), ("next", key, suffix, values)

    def repeat(self, key, suffix, values, result):
        if result and result[0] == "error":
            return result
        node, values = self.constants[key][1], values + (result or ())[1:]
        if len(values) == node["times"]:
            return "value", values
        body = self.block(node["body"], f"{suffix}.{len(values)}")
        return "then", body, ("repeat", key, suffix, values)

    def catch(self, key, suffix, result):
        node = self.constants[key][1]
        if result[0] == "value":
            return "value", ("ok", result[1])
        if node["catches"] == "declined" and not result[1].startswith("Declined"):
            return result
        after = ("keep", result) if node.get("rethrow") else ("prefix", ("caught", result[1]))
        return "then", self.block(node["handler"], suffix), after

    def always(self, key, suffix, result):
        node = self.constants[key][1]
        if "always" not in node:
            return result
        return "then", self.block(node["always"], suffix), ("keep", result)

    def choose(self, key, suffix, result):
        if result[0] == "error":
            return result
        case = self.constants[key][1]["cases"][str(result[1][0])]
        return "then", self.block(case, suffix), ("prefix", (result[1],))

    def name_winner(self, names, result):
        return result if result[0] == "error" else ("value", (names[result[1][0]], result[1][1]))

    def keep(self, earlier, result):
        return result if result[0] == "error" else earlier

    def prefix(self, values, result):
        return result if result[0] == "error" else ("value", (*values, result[1]))

    def settle(self, main, *others):
        """Runs the code between the steps and waits, which takes no time."""
        main = self.reduce(main)
        self.detached += others
        rest = []
        while self.detached:
            rest.append(self.reduce(self.detached.pop()))
        return main, *sorted((each for each in rest if not _has_ended(each)), key=hash)

    def reduce(self, term):
        kind = term[0]
        if kind == "then":
            inner, (method, *arguments) = self.reduce(term[1]), term[2]
            if not _has_ended(inner):
                return kind, inner, term[2]
            return self.reduce(getattr(self, method)(*arguments, inner))
        if kind not in ("together", "race"):
            return term
        branches = tuple(map(self.reduce, term[1]))
        if kind == "together" and all(each[0] == "value" for each in branches):
            return "value", tuple(each[1] for each in branches)
        for index, each in enumerate(branches):
            if each[0] == "error" or (kind == "race" and each[0] == "value"):
                self.detached += branches  # they may go on for any time, which covers a cancel
                return each if each[0] == "error" else ("value", (index, each[1]))
        return kind, branches

    def moves(self, term, done):
        """Yields what can happen next: the number of effects so far, and the new term."""
        kind = term[0]
        if kind == "then":
            for after, inner in self.moves(term[1], done):
                yield after, (kind, inner, term[2])
        elif kind in ("together", "race"):
            for index, branch in enumerate(term[1]):
                for after, inner in self.moves(branch, done):
                    yield after, (kind, (*term[1][:index], inner, *term[1][index + 1:]))
        elif kind == "timer":
            yield done, ("value", None)
        elif kind == "running":
            if self.results[term[1]]:
                yield done, self.results[term[1]]
        elif kind == "ready" and self.entries[term[1]]["op"] != "step":
            for result in self.endings(term[1], self.entries[term[1]]):
                yield done, result
        elif kind == "ready" and done < len(self.effects) and self.effects[done][0] == term[1]:
            yield done + 1, ("running", term[1])

    @staticmethod
    def join_endings(node, other_states):
        if node["op"] == "invoke":
            return [("error", "PermanentError a bad row") if node["dead"] else ("value", 2),
                    *(("error", f"ChildFailedError {state}") for state in other_states)]
        count = node["count"]
        outcomes = product(*(["dead" if n in node["dead"] else 2 * n, *other_states]
                             for n in range(count)))
        if node.get("outcomes"):
            return [("value", each) for each in outcomes]
        failures = {sum(isinstance(outcome, str) for outcome in each) for each in outcomes}
        return [("value", (count, count - failed, failed)) for failed in failures]

    def endings(self, name, node):
        """How a wait or a join can end. A signal's value is its name in capitals."""
        if node["op"] in ("invoke", "children"):
            return self.join_endings(node, ["cancelled"] * (name in self.cancelled))
        if "gets" in node:
            return [("value", node["gets"])]
        if node["op"] == "receive":
            return [("error", "StepTimeoutError")] * (node["options"]["timeoutMs"] < self.never)
        if node["op"] == "sleep":
            return [("value", None)]
        suffix = node["suffix"]
        names = {each + suffix: each for each in node.get("signals", [node["name"]])}
        early = [each for each in self.case.early if each in names][:1]
        later = [each[name] for each in (self.case.late, self.case.repairs) if name in each]
        results = [("value", (names[each], each.upper()) if "signals" in node else each.upper())
                   for each in early or later]
        if not early and node["options"]["timeoutMs"] < self.never:
            results.append(("error", "StepTimeoutError"))
        return results
