"""Random workflows do what their code says. README.md has the method."""
from collections.abc import Sequence

from harness.flows import FlowScenario, also
from harness.programs import HOUR
from harness.scenario import LANGUAGE
from support.seeds import seeded

from .generate import Options
from .runner import LEASE, violations

MOST_WITH_A_BROKER = 200  # seeds


@also(plain=True, captured=True)
class Workflows(FlowScenario):
    def check(self, seeds: Sequence[int], is_gentle: bool = False) -> None:
        seeds = seeds if self.captured else seeds[:MOST_WITH_A_BROKER]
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

    @seeded(range(10), many=[*range(50), *range(1000, 1500)])
    def test_random_workflows_do_what_their_code_says(self, seeds: Sequence[int]) -> None:
        self.check(seeds)

    @seeded(range(5, 10), many=[*range(5, 50), *range(2000, 2300)])
    def test_no_cancellation_deploy_or_outage_repeats_or_hides_a_step(
            self, seeds: Sequence[int]) -> None:
        self.check(seeds, is_gentle=True)
