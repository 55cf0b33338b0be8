"""QUEEN_WORKFLOW_SEEDS=FIRST:END replaces the seeds of every test."""
import os

from harness.flows import FlowScenario, also
from harness.programs import HOUR
from harness.scenario import LANGUAGE
from support.runner import slow

from .generate import Options
from .runner import LEASE, violations


@also(plain=True, captured=True)
class Workflows(FlowScenario):
    def check(self, seeds: range, is_gentle: bool = False) -> None:
        if chosen := os.environ.get("QUEEN_WORKFLOW_SEEDS"):
            seeds = range(*map(int, chosen.split(":")))
        app = self.own_app(leaseTime=LEASE, maxDeliveries=100)
        disturbances = () if self.captured else ("halt",)
        if is_gentle:
            disturbances = ("withdraw", *["value" if self.captured else "pause"] * 2)
            app.settings["sagas"] = {"workflow": {"compensates": True}}
        options = Options(tick=HOUR if self.captured else 10, branches=not self.plain,
                          limits=LANGUAGE == "python" and not self.plain,
                          disturbances=disturbances)
        if found := violations(app, seeds, options):
            titles = [each.partition("\n")[0][:200] for each in found]
            self.fail("\n".join([*titles, "The shortest:", min(found, key=len)]))

    def count(self) -> int:
        return (45 if self.captured else 12) // (2 if self.plain else 1)

    def test_random_workflows_do_what_their_code_says(self) -> None:
        self.check(range(5 + self.count()))

    def test_no_cancellation_deploy_or_outage_repeats_or_hides_a_step(self) -> None:
        if self.plain and not self.captured:
            self.skipTest("the slow test covers plain handlers with a broker")
        self.check(range(5, 5 + self.count()), is_gentle=True)

    @slow
    def test_many_more(self) -> None:
        self.check(range(1000, 1500 if self.captured else 1150))

    @slow
    def test_many_more_with_gentle_interruptions(self) -> None:
        self.check(range(2000, 2300 if self.captured else 2100), is_gentle=True)
