"""`queen-bench what-if` on recordings whose right answers are known. It needs no broker."""
import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

SECOND = 1_000_000
BENCH = Path(os.environ["QUEEN_BENCH"])
FIXTURES = Path(__file__).with_name("fixtures")


def jobs(key, count, seconds=1, at=0, every=0, **details):
    return [[round((at + n * every) * SECOND), key, 10, {"durations": [round(seconds * SECOND)], **details}]
            for n in range(count)]


FLOOD = jobs("flood", 200, 5) + jobs("a", 40, 0.1, 0.3, 2) + jobs("b", 40, 0.1, 0.7, 2)


class WhatIf(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.folder / "recording.jsonl"

    def write(self, lines, slots=10, **header):
        header = {"format": "queen-recording", "version": 3, "queue": "q", "delivery": "unordered",
                  "options": {"keyed": True}, "workers": {"slots": slots, "roundTrip": 0}, **header}
        self.file.write_text("".join(json.dumps(line) + "\n" for line in [header, *lines]))

    def bench(self, *arguments, status=0):
        result = subprocess.run([BENCH, "what-if", self.file, "--quiet", *arguments], cwd=self.folder,
                                capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, status, result.stderr)
        return result.stderr if status else result.stdout

    def setups(self, *arguments):
        return json.loads(self.bench("--json", *arguments))["setups"]

    def assert_near(self, actual, expected):
        self.assertAlmostEqual(actual, expected, delta=0.05 * expected)

    def test_every_source_follows_slots_and_limits(self):
        self.write(jobs("a", 100))
        for source in ("hotlist", "sqlscan", "fairshare", "ranked", "limits", "sticky"):
            for change, last_start in {
                    "slots=20": 4, "limit.running=2": 49, "limit_per_key.running=4": 24, "running.a=5": 19,
                    "limit.rate=2/s": 49.5, "limit_per_key.rate=1/s,limit_per_key.burst=10": 90,
                    "limit.rate=50/m,limit.window=sliding": 64}.items():
                with self.subTest(source=source, change=change):
                    setup, = self.setups("--set", f"source={source},{change}")
                    self.assert_near(setup["backlogEndsSeconds"], last_start)

    def test_a_recording_does_not_choose_the_file_of_its_script(self):
        (self.folder / "policy.lua").write_text("function not_before(key) return key.oldest + 20 end")
        self.write(jobs("a", 10), source={"library": "script.so", "options": {"file": "policy.lua"}})
        self.assertIn("--set source=PATH", self.bench(status=2))
        self.assert_near(self.setups("--set", "source=policy.lua")[0]["backlogEndsSeconds"], 20)

    def test_a_script_sees_the_recorded_queue_and_its_error_is_shown(self):
        (self.folder / "policy.lua").write_text("function rank(key) error('in ' .. key.queue) end")
        self.write(jobs("a", 10), queue="exports")
        self.assertIn("policy.lua:1: in exports, for the key a", self.bench("--set", "source=policy.lua", status=1))

    def test_the_plugin_decides_the_shares(self):
        self.write(jobs("fast", 30_000, 0.2) + jobs("slow", 3000, 2) + jobs("late", 1, at=500))
        setups = self.setups("--try", "weight.fast=4", "--try", "source=hotlist")
        for setup, share in zip(setups, (0.5, 0.2, 0.91), strict=True):
            self.assert_near(setup["customers"]["slow"]["timeShare"], share)

    def test_a_plugin_takes_options_and_reads_the_virtual_clock(self):
        self.write(jobs("a", 600, 0.01))
        setup, = self.setups("--set", 'source.rate=["*=2", "b=5"],source=limits')
        self.assert_near(setup["backlogEndsSeconds"], 300)

    def test_ordering_retries_priorities_and_delays(self):
        retried = jobs("a", 1, durations=[SECOND, SECOND], retryAfter=[10 * SECOND])
        for source in ("hotlist", "sqlscan", "ranked"):
            with self.subTest(source):
                for delivery, last_start in {"individual": 20, "unordered": 9}.items():
                    self.write(retried + jobs("a", 9), 1, delivery=delivery, options={})
                    self.assert_near(self.setups("--set", f"source={source}")[0]["backlogEndsSeconds"], last_start)
                self.write(jobs("a", 50) + jobs("b", 5, at=0.5, priority=3), 1)
                self.assert_near(self.setups("--set", f"source={source}")[0]["customers"]["b (priority 3)"]["p95Ms"],
                                 4500)
                self.write(jobs("a", 5), options={"delayedProcessing": 60})
                self.assert_near(self.setups("--set", f"source={source}")[0]["waitMs"], 60_000)

    def test_the_verdict_says_who_gains_and_names_a_trade_off(self):
        self.write(FLOOD)
        arguments = ("--try", "limit_per_key.running=5", "--try", "slots=400", "--try", "limit.running=50")
        _, limited, larger, same = self.setups(*arguments)
        self.assertEqual([each["outcome"] for each in (limited, larger, same)],
                         ["trade_off", "better", "no_difference"])
        self.assertRegex(limited["effects"], "Waits fall for a and b .* Waits rise for flood")
        self.assertEqual(self.bench(*arguments, "--try", "source=hotlist", "--json"),
                         self.bench(*arguments, "--try", "source=hotlist", "--json"))

    def test_a_target_gives_the_fewest_slots_or_the_limit_in_the_way(self):
        self.write(jobs("a", 100))
        free, limited = self.setups("--target", "p95=4500ms", "--try", "limit_per_key.running=5,limit.running=50")
        self.assertEqual(free["target"]["slots"], 19)
        self.assertIsNone(limited["target"]["slots"])
        self.assertTrue(limited["target"]["text"].endswith("because of limit_per_key.running=5."))

    def test_targets_for_some_keys_decide_the_verdict(self):
        (self.folder / "tiers.lua").write_text(
            "function rank(key) return key.oldest + (key.name:find('^gold') and 0 or 1000) end")
        (self.folder / "starve.lua").write_text(
            "function not_before(key) return key.name == 'free/c' and math.huge end")
        self.write(jobs("gold/a", 20) + [job for name in "abc" for job in jobs(f"free/{name}", 60)])
        tried = ("--try", "source=tiers.lua", "--try", "source=starve.lua,source.max_wait=1h", "--try", "slots=11")
        targets = ("--target", "gold/*:p95=3500ms", "--target", "p95=1m")
        now, tiers, starve, larger = self.setups(*tried, *targets)
        self.assertEqual([[each["met"] for each in setup["targets"]] for setup in (now, tiers, starve)],
                         [[False, True], [True, True], [False, False]])
        self.assertEqual(starve["targets"][1]["customer"], "free/c")
        self.assertEqual([each["outcome"] for each in (tiers, starve, larger)], ["better", "worse", "no_difference"])
        self.assertEqual([each["target"]["slots"] for each in (tiers, starve)], [5, None])
        self.assertGreater(now["target"]["slots"], 15, "gold has a quarter of the slots")
        self.assertRegex(self.bench(*tried, *targets), r"gold/\*:p95=3500ms +now +missed +\d.* s +gold/a")

    def test_the_most_exact_target_of_a_percentile_applies(self):
        self.write(jobs("a:1", 10) + jobs("b", 100))
        setup, = self.setups("--target", "p95=500ms,b:p95=1m", "--target", "a:*:p95=2s", "--target", "p50=1s")
        self.assertEqual([(each["customer"], each["met"]) for each in setup["targets"]],
                         [(None, True), ("b", True), ("a:1", True), ("b", False)])
        self.assertNotIn("targets", self.setups("--target", "p95=1m")[0])
        self.assertIn("no key of the recording matches", self.bench("--target", "c*:p95=1s", status=2))
        self.assertIn("a prefix must end with *", self.bench("--target", "a::p95=1s", status=2))

    def test_a_script_warns_of_hashed_names_and_of_its_own_mistakes(self):
        (self.folder / "policy.lua").write_text("\nfunction share(key) return key.name, '2' end")
        for name, is_hashed in {"0123456789abcdef": True, "acme": False}.items():
            self.write(jobs(name, 3), queue=name)
            errors = subprocess.run([BENCH, "what-if", self.file, "--try", "source=policy.lua"], cwd=self.folder,
                                    capture_output=True, text=True, check=True).stderr
            self.assertEqual("warning: the recording has hashed names" in errors, is_hashed)
            self.assertIn("warning: policy.lua:2: share has returned a string as its second result", errors)

    def test_a_source_that_ignores_the_weights_gets_a_warning(self):
        (self.folder / "policy.lua").write_text("function share(key) return key.name, 1 end")
        self.write(FLOOD)
        for source, is_ignored in {"policy.lua": True, "fairshare": False}.items():
            errors = subprocess.run([BENCH, "what-if", self.file, "--try", f"source={source},weight.a=3"],
                                    cwd=self.folder, capture_output=True, text=True, check=True).stderr
            self.assertEqual("has weights, and the source" in errors, is_ignored)

    def test_a_model_that_contradicts_the_recording_names_no_winner(self):
        for seconds, start, outcome in [(1, "The model agrees", "better"), (2, "The model does not", "undecided")]:
            self.write([job for n in range(30) for job in jobs("a", 10, seconds, wait=n * SECOND)],
                       closes=100 * SECOND)
            self.assertTrue(self.bench().startswith(start))
            self.assertEqual(self.setups("--try", "slots=40")[1]["outcome"], outcome)

    def test_a_small_flood_does_not_hide_wrong_waits_of_the_others(self):
        flood = [job for n in range(15) for job in jobs("flood", 10, wait=n * SECOND)]
        for wait, expected in [(0, "The model agrees"), (3 * SECOND, "recording: the p95 wait of the median customer")]:
            self.write(flood + jobs("a", 5, at=20, wait=wait) + jobs("b", 5, at=30, wait=wait), closes=100 * SECOND)
            self.assertIn(expected, self.bench())

    def test_during_a_flood_the_starts_expose_a_wrong_model(self):
        started = [job for n in range(90) for job in jobs("abc"[n % 3], 1, 2, wait=n // 10 * 2 * SECOND)]
        self.write(started + [[0, key, 10, {"open": True}] for key in "abc" * 270], closes=17 * SECOND)
        for change, expected in {"slots=10": "The model agrees", "slots=1": "too few slots",
                                 "slots=50": "too many slots", "limit.rate=1/h": "too strict a limit",
                                 "weight.a=1000": "a started 30 jobs"}.items():
            self.assertIn(expected, self.bench("--set", change))

    def test_waits_that_are_only_the_latency_of_a_delivery_agree(self):
        self.write(jobs("a", 300, every=1, wait=400_000))
        self.assertIn("The model agrees", self.bench())

    def test_a_target_has_the_slots_for_the_offered_load(self):
        self.write(jobs("a", 3000, 5, every=0.1))
        self.assertEqual(self.setups("--target", "p95=30s")[0]["target"]["slots"], 50)

    def test_what_the_model_lacks_gets_no_winner(self):
        affinity = {"library": "fairshare.so", "options": {"affinity": "200ms"}}
        for name, header in {"workflows": {"unmodelled": ["workflows"]}, "affinity": {"source": affinity}}.items():
            self.write(FLOOD, **header)
            self.assertIn(f"no winner: the queue has {name}", self.bench("--try", "slots=400"))

    def test_a_change_of_placement_gets_no_winner(self):
        self.write(jobs("eu/a", 50) + jobs("us/b", 50))
        changes = ["source=fairshare,source.affinity=1s", f"source={os.environ['QUEEN_REGIONS_PLUGIN']}", "slots=40"]
        setups = self.setups(*(f"--try={change}" for change in changes))
        self.assertEqual(["where jobs run" in each["verdict"] for each in setups[1:]], [True, True, False])

    def test_unseen_deliveries_need_a_description_and_unfinished_jobs_do_not(self):
        self.write(jobs("a", 80) + [[0, "a", 10]] * 20)
        self.assertIn("80 of 100 deliveries", self.setups("--try", "slots=40")[1]["verdict"])
        self.assertEqual(self.setups("--try", "slots=40", "--set", "work_time=1s")[1]["outcome"], "better")
        self.write(jobs("other", 9, 0) + jobs("a", 1, 3) + [[0, "a", 10, {"open": True}]] * 99)
        now, larger = self.setups("--try", "slots=40")
        self.assert_near(now["backlogEndsSeconds"], 27)
        self.assertEqual(larger["outcome"], "better")

    def test_the_files_of_earlier_releases_play(self):
        for version in (1, 2):
            self.file = FIXTURES / f"recording-{version}.jsonl"
            self.assertIn("--set slots=N", self.bench(status=2))
            setup, = self.setups("--set", "slots=1,work_time=1s")
            self.assertEqual(sum(each["jobs"] for each in setup["customers"].values()), 4)
        self.file = FIXTURES / "recording-3.jsonl"
        self.assertEqual(sum(each["jobs"] for each in self.setups()[0]["customers"].values()), 4)

    def test_names_stay_text(self):
        self.write(jobs("<script>", 30), queue="<script>")
        self.bench("--try", "weight.<script>=2")
        page = (self.folder / "queen-what-if.html").read_text()
        self.assertIn("&lt;script&gt;", page)
        self.assertNotIn("<script>", page)

    def test_a_wrong_option_is_named(self):
        self.write(FLOOD)
        for change, error in {
                "slot=4": "did you mean slots?", "slots=0": "slots must be an integer from 1",
                "limit.rate=5": "a rate such as", "weight.nobody=2": "no key of the recording",
                "source=./none.so": "none.so", "source=timers": "not a candidate source", "x": "KEY=VALUE"}.items():
            self.assertIn(error, self.bench("--try", change, status=2))
        self.assertIn("colour", self.bench("--try", "source.colour=red", status=1))
        self.assertIn("such as p95=30s", self.bench("--target", "30s", status=2))

    def test_a_damaged_or_oversized_file_is_rejected(self):
        for lines, header, error in [
                (FLOOD, {"messages": 999}, "declares 999"),
                (FLOOD, {"options": {"rate": "fast"}}, ":1: rate must be"),
                (FLOOD, {"source": {"library": "./mine.so"}}, "not a path"),
                (jobs("a", 1, durations=[1, 2]), {}, ":2: durations must be"),
                (jobs("a", 1, -1), {}, ":2: a duration must be")]:
            self.write(lines, **header)
            self.assertIn(error, self.bench(status=2))
        self.write([[0, "a" * (32 << 20), 10]])
        self.assertIn(":2: a line may have at most 32 MiB", self.bench(status=2))
        os.truncate(self.file, 1 << 30)
        self.assertIn("256", self.bench(status=2))

    def test_a_plugin_that_crashes_is_named(self):
        self.write(FLOOD)
        error = self.bench("--try", f"source={os.environ['QUEEN_UNFAIR_PLUGIN']},source.crash=true", status=1)
        self.assertIn("unfair.so: crashed", error)

    def test_plugin_test_prints_the_shares_and_warns_of_a_key_that_starves(self):
        fair, unfair = (subprocess.run([BENCH.with_name("queenctl"), "plugin", "test", plugin],
                                       capture_output=True, text=True, check=True)
                        for plugin in ("fairshare", os.environ["QUEEN_UNFAIR_PLUGIN"]))
        self.assertRegex(fair.stdout, r"gold +4 +200ms +\d+% +5[678]%")
        self.assertEqual(fair.stderr, "")
        self.assertIn("the key slow starves", unfair.stderr)
