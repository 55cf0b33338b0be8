"""QUEEN_WORKFLOW_SEEDS=FIRST:END replaces the seeds of every test."""
import os

from support.flows import FlowScenario, also
from support.scenario import LANGUAGE, slow

from .runner import violations


@also(plain=True, captured=True)
class Workflows(FlowScenario):
    def check(self, seeds):
        if chosen := os.environ.get("QUEEN_WORKFLOW_SEEDS"):
            seeds = range(*map(int, chosen.split(":")))
        app = self.own_app(leaseTime=2, maxDeliveries=100)
        limits = LANGUAGE == "python" and not self.plain
        if found := violations(app, seeds, branches=not self.plain, limits=limits):
            titles = [each.partition("\n")[0][:200] for each in found]
            self.fail("\n".join([*titles, "The shortest:", min(found, key=len)]))

    def test_random_workflows_do_what_their_code_says(self):
        self.check(range(4 + (46 if self.captured else 12) // (2 if self.plain else 1)))

    @slow
    def test_many_more(self):
        self.check(range(1000, 1500 if self.captured else 1150))
