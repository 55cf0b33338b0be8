"""The script plugin in a real broker."""
import functools
import itertools
import time
import uuid
from collections import Counter
from pathlib import Path

from harness.broker import Broker
from harness.scenario import Events, Scenario, steps
from support.waiting import eventually

RECIPES = Path(__file__).resolve().parents[2] / "examples/scripts"
CONFIG = """
plugins:
  - {name: policy, path: script.so, %soptions: {%s, wait: 5m, max_wait: 1h}}
  - {name: timers, path: timers.so}
candidates: {default: policy}
"""
INLINE = "script: 'function rank() return 0 end'"


@functools.cache
def scripted_broker(isolated):
    broker = Broker(CONFIG % ("" if isolated else "isolate: false, ", INLINE))
    config = broker.folder / "queen.yaml"
    config.write_text(config.read_text().replace(INLINE, "file: policy.lua"))
    return broker


class ScriptCase(Scenario):
    isolated = True

    def setUp(self):
        self.broker = scripted_broker(self.isolated)
        self.events = Events()
        self.addCleanup(self.events.close)

    def reload(self, script, encoding="utf-8"):
        (self.broker.folder / "policy.lua").write_text(script, encoding)
        return self.broker.ctl("reload")

    def serve(self, script, backlogs=(), **options):
        """Loads the script, and fills a new queue key by key."""
        result = self.reload(script)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.queue = uuid.uuid4().hex
        self.create_queue(keyed=True, **options)
        for key, count in dict(backlogs).items():
            self.broker.enqueue(self.queue, steps([key] * count), key)

    def pop_keys(self, count):
        """Each job reports that it took a second."""
        keys = []
        for _ in range(count):
            job, = self.broker.call(f"pop/queue/{self.queue}?batch=1&wait=true")["messages"]
            self.broker.call("ack", {"durationMs": 1000, **{
                name: job[name] for name in ("transactionId", "partitionId", "leaseId", "offset")}})
            keys.append(job["partition"])
        return keys

    def why(self):
        return " ".join(self.broker.ctl("why", self.queue).stdout.split())


class Recipes(ScriptCase):
    def run_recipe(self, name, backlogs):
        """Returns the keys in the order in which their jobs start. The limit rules out prefetching."""
        self.serve((RECIPES / f"{name}.lua").read_text(), backlogs, maxRunning=1)
        self.worker(1, language="python")
        return [each["n"] for each in self.events.wait("start", sum(backlogs.values()))]

    def test_deadlines_order_the_jobs_of_each_customer(self):
        order = self.run_recipe("deadlines", {"a/free": 2, "a/other": 2, "a/gold": 20, "b/free": 1})
        self.assertEqual([key for key in order if key != "b/free"], ["a/gold"] * 20 + ["a/other"] * 2 + ["a/free"] * 2)
        self.assertLess(order.index("b/free"), order.index("a/other"))

    def test_an_earlier_deadline_may_take_all_slots_of_its_customer(self):
        self.serve((RECIPES / "deadlines.lua").read_text(), {"a/free": 10, "a/gold": 60})
        self.broker.call("workers", {"id": self.queue, "queues": [{"name": self.queue, "slots": 10}]})
        self.broker.call("workers")  # stores the report
        for _ in range(3):
            jobs = self.broker.call(f"pop/queue/{self.queue}?batch=10&partitions=10&wait=true")["messages"]
            self.assertEqual([job["partition"] for job in jobs], ["a/gold"] * 10)

    def test_a_small_backlog_goes_first_until_a_large_one_has_aged(self):
        self.serve((RECIPES / "ageing.lua").read_text(), {"aged": 2, "large": 50}, maxRunning=1)
        time.sleep(1.5)  # the age that makes up for one job
        self.broker.enqueue(self.queue, steps(["small"]), "small")
        self.worker(1, language="python")
        self.assertEqual([each["n"] for each in self.events.wait("start", 4)[:4]], ["aged", "aged", "small", "large"])

    def test_the_largest_backlog_goes_first(self):
        order = self.run_recipe("largest-first", {"small": 1, "large": 8, "medium": 4})
        self.assertEqual(order[:4], ["large"] * 4)
        self.assertNotIn("small", order[:10])

    def test_jobs_run_in_their_region(self):
        self.serve((RECIPES / "regions.lua").read_text(), {"eu/acme": 5, "us/acme": 5, "anywhere": 1})
        workers = {region: self.worker(2, {"labels": {"region": region}}, language="python") for region in ("eu", "us")}
        for region, worker in workers.items():
            self.assertEqual({each["pid"] for each in self.events.wait("start", 5, n=f"{region}/acme")}, {worker.pid})
        self.events.wait("start", n="anywhere")


class Decisions(ScriptCase):
    def test_shares_divide_the_time_by_their_weights(self):
        self.serve('function share(key) if key.name ~= "alone" then return "team", 3 end end',
                   {"alone": 50, "t1": 50, "t2": 50})
        starts = Counter(self.pop_keys(48))
        for key, expected in {"alone": 12, "t1": 18, "t2": 18}.items():
            self.assertAlmostEqual(starts[key], expected, delta=3)

    def test_without_rank_and_share_the_queues_weights_apply(self):
        self.serve("function not_before(key) end", {"a": 50, "b": 50}, weights={"b": 3})
        self.assertAlmostEqual(self.pop_keys(48).count("a"), 12, delta=3)

    def test_a_pop_covers_few_keys_unless_the_rank_reads_the_running_jobs(self):
        for rank, expected in {"0": "aaaa", "0 --[[ running ]] -- running\n": "aaaa", "key.running": "aabb"}.items():
            with self.subTest(rank):
                self.serve(f"function rank(key) return {rank} end", {"a": 9, "b": 9})
                jobs = self.broker.call(f"pop/queue/{self.queue}?batch=4&partitions=4&wait=true")["messages"]
                self.assertEqual("".join(sorted(job["partition"] for job in jobs)), expected)

    def test_a_key_waits_for_its_time_or_for_a_change(self):
        self.serve("function not_before(key) return key.backlog < 3 and math.huge end", {"few": 2, "many": 3})
        self.assertEqual(self.pop_keys(1), ["many"])
        self.assertEqual(self.broker.call(f"pop/queue/{self.queue}"), {})
        self.broker.enqueue(self.queue, steps([1]), "few")
        self.assertEqual(self.pop_keys(1), ["few"])

    def test_why_names_the_source_that_withholds_jobs(self):
        self.serve("function not_before(key) return key.oldest + 3600 end", {"a": 3})
        self.worker(language="python")
        eventually(lambda: "The source is policy." in self.why())

    def test_a_key_has_its_fields(self):
        self.serve(f"""function rank(k)
            local is_unix_time = math.abs(k.oldest - {time.time()}) < 3600
            error(table.concat({{k.queue, k.group, #k.tenant, k.backlog, k.running, tostring(is_unix_time)}}, " "))
            end""", {"a": 4})
        self.pop_keys(1)
        self.assertIn(f"policy.lua:3: {self.queue} __QUEUE_MODE__ 36 4 0 true, for the key a", self.why())


class Overruns(ScriptCase):
    """A pop stops waiting for a child that overruns, so the order is certain only inside the broker."""

    isolated = False

    def test_an_error_in_rank_puts_the_key_last(self):
        instructions = "policy.lua:2: exceeded the budget of 10000 instructions"
        memory = "policy.lua:1: rank exceeded the budget of 32 MiB"
        for code, error in {
                "while true do end": instructions,
                "while true do pcall(function() while true do end end) end": instructions,
                "local function f() return 1 + f() end f()": instructions,
                "local function f() pcall(f) pcall(f) end f()": "policy.lua:2: exceeded the budget",
                "local function f() ('x'):gsub('x', f) end f()": "stack overflow",
                "return #('x'):rep(1 << 30)": memory,
                "local s = 'x' for i = 1, 40 do s = s..s..s..s..s..s..s..s end": memory,
                "local t = {} for i = 1, 1e9 do t[i] = ('x'):rep(1e3):rep(1e3) end": "exceeded the budget",
                "while true do pcall(string.rep, 'x', 1 << 30) end": "exceeded the budget",
                "return (''):rep(1 << 60)": "policy.lua:1: rank must return a number, not string",
                "return": "must return a number, not nil",
                "return 0/0": "must return a number, not NaN",
                "return key.oldst": "policy.lua:2: a key has no field oldst",
                "return 0, 0": "must return one number, not two",
                "error({})": "policy.lua:2: an error was raised",
                "assert(false, 'a\\xff\\27b')": "policy.lua:2: a b"}.items():
            with self.subTest(code):
                self.serve(f"function rank(key)\nif key.name == 'bad' then {code} end\nreturn 1 end",
                           {"bad": 1, "good": 1})
                self.assertEqual(self.pop_keys(2), ["good", "bad"])
                self.assertIn(error, self.why())

    def test_an_overrun_does_not_show_its_key_in_another_queue(self) -> None:
        self.serve("function rank(key) while key.name:find('^secret') do local _ = ('x'):rep(1e5) end return 0 end")
        overrun, other = self.queue, uuid.uuid4().hex
        self.broker.configure(other, ordering="none", keyed=True)
        rounds = itertools.count()

        def is_other_queue_affected() -> bool:
            for self.queue, prefix in (overrun, "secret"), (other, "own"):
                self.broker.enqueue(self.queue, steps([0]), f"{prefix}-{next(rounds)}")
                self.pop_keys(1)
            return "policy.lua" in self.why()

        eventually(is_other_queue_affected)
        self.assertIn("policy.lua:1: rank is skipped for now", self.why())
        self.assertNotIn("secret", self.why())
        self.queue = overrun
        self.assertIn("for the key secret-", self.why())

    def test_a_script_that_fills_its_memory_stops_no_queue(self):
        self.serve("local kept = {} function rank(key) kept[#kept + 1] = ('x'):rep(1e3):rep(4e3) return 0 end",
                   dict.fromkeys("abcdefghijkl", 1))
        self.assertCountEqual(self.pop_keys(12), "abcdefghijkl")
        self.assertIn("32 MiB", self.why())

    def test_the_time_of_a_few_slow_library_calls_counts(self):
        # The calls take fewer than the 100 instructions between two checks, and far longer than the budget.
        # The good key is the older one, so it also goes first if a long overrun suspends the whole function.
        calls = "text:find('a*b') " * 20
        self.serve("local text = ('a'):rep(4000)\n"
                   f"function rank(key) if key.name == 'slow' then {calls} return 0 end return 1 end",
                   {"good": 1, "slow": 1})
        self.assertEqual(self.pop_keys(2), ["good", "slow"])
        self.assertIn("policy.lua:2: exceeded the budget of 50 ms", self.why())


class Mistakes(ScriptCase):
    def test_an_overrun_in_the_child_is_reported_and_stops_no_key(self):
        self.serve("local text = ('a'):rep(4000)\n"
                   "function rank(key) while key.name == 'slow' do text:find('a*b') end return 0 end",
                   {"good": 1, "slow": 1})
        self.assertCountEqual(self.pop_keys(2), ["good", "slow"])
        eventually(lambda: "policy.lua:2: exceeded the budget of 50 ms" in self.why())

    def test_an_error_elsewhere_gives_the_default(self):
        for name, result, error in (
                ("share", "{}", "a string or nil, not table"), ("share", "'a', 0.5", "an integer from 1"),
                ("share", "('x'):rep(1000)", "at most 255 bytes"), ("not_before", "0/0", "a number, not NaN"),
                ("not_before", "10", "seconds of Unix time"), ("not_before", "key.oldest * 1000", "seconds of Unix"),
                ("not_before", "true", "a number, not boolean"), ("worker", "'region', 'eu'", "one label")):
            with self.subTest(name=name, result=result):
                self.serve(f"function {name}(key) return {result} end", {"a": 1})
                self.assertEqual(self.pop_keys(1), ["a"])
                self.assertIn(f"policy.lua:1: {name} must return {error}", self.why())

    def test_a_probable_mistake_works_as_written_and_gets_a_warning(self):
        warning = "policy.lua:1: share has returned a"
        self.serve("function share(key) return key.name:match('^(%a+)/(%d+)') end", {"acme/3": 1})
        self.assertEqual(self.pop_keys(1), ["acme/3"])
        self.assertEqual(self.broker.log().count(warning), 1)
        result = self.broker.ctl("plugin", "test", str(self.broker.folder / "policy.lua"), "--partitions", "acme/3")
        self.assertEqual((result.returncode, result.stderr.count("warning: " + warning)), (0, 1), result)

    def test_a_script_that_is_not_utf8_is_rejected(self):
        script = self.broker.folder / "latin.lua"
        script.write_bytes("function rank(key) return key.name == 'müller' and 0 or 1 end".encode("cp1252"))
        result = self.broker.ctl("plugin", "test", str(script))
        self.assertNotEqual(result.returncode, 0)
        self.assertIn("latin.lua is not UTF-8", result.stdout + result.stderr)

    def test_only_a_comment_hides_the_call_of_a_function(self):
        for call in ('return #"--" + one()', "return #'\\'--' + one()", "return #[=[]]--]=] + one()",
                     "--[[ a ]] return one()", "return 0 --[[\n+ one() ]]"):
            with self.subTest(call):
                self.serve(f"function one() return 1 end\nfunction rank() {call} end")
        self.assertIn("nothing calls", self.reload("function one() end function rank() end -- 'a' one()").stderr)

    def test_a_script_has_no_access_to_the_system(self):
        names = "os or io or require or package or debug or load or loadfile or dofile or coroutine or setmetatable"
        self.serve(f"assert(not ({names} or xpcall or collectgarbage)) function rank() return 0 end")

    def test_an_error_at_load_keeps_the_old_script(self):
        self.serve("function rank(key) return -#key.name end", {"a": 1, "long": 1})
        for script, error in {
                "\nfunction rank(key) return + end": "policy.lua:2: unexpected symbol",
                "\n\nwhile true do end": "policy.lua:3: exceeded the budget",
                "local t = {} for i = 1, 1e9 do t[i] = i end": "exceeded the budget of 32 MiB",
                "": "defines none of the functions",
                "rank = 5": "rank must be a function",
                "function share() end -- rnak orders\nfunction rnak() end": "lua:2: nothing calls the function rnak",
                "function share() end local function rank() end": "remove `local`",
                "\x1bLua": "attempt to load a binary chunk",
                "-" * 2**21: "policy.lua"}.items():
            with self.subTest(script[:80]):
                result = self.reload(script)
                self.assertNotEqual(result.returncode, 0)
                self.assertIn(error, result.stderr)
        self.assertEqual(self.pop_keys(2), ["long", "a"])


class Reloads(ScriptCase):
    def test_only_new_content_replaces_the_instance(self):
        script = "#!/usr/bin/lua\nfunction of(key) return key.name end\nfunction rank(key) return #of(key) end -- é\n"
        self.serve(script)
        for encoding, ending in itertools.product(("utf-8", "utf-8-sig", "utf-16"), ("\n", "\r\n")):
            result = self.reload(script.replace("\n", ending), encoding)
            self.assertEqual((result.returncode, "policy" in result.stdout), (0, False), result)
        self.assertIn("policy.lua (new content)", self.reload(script + "-- more").stdout)

    def test_fifty_reloads_under_load_lose_nothing_and_free_the_old_scripts(self):
        def resident_mebibytes():
            return int(Path(f"/proc/{self.broker.process.pid}/statm").read_text().split()[1]) / 256

        script = "local ballast = ('x'):rep(1e3):rep(1e4) function rank(key) return #ballast + %d end"
        self.serve(script % -1)
        self.worker(language="python")
        before = resident_mebibytes()
        for n in range(50):
            self.broker.enqueue(self.queue, steps(range(20 * n, 20 * n + 20)), f"k{n % 7}")
            self.assertEqual(self.reload(script % n).returncode, 0)
        self.assert_each_ran_once(range(1000))
        self.assertLess(resident_mebibytes() - before, 200, "the scripts hold 500 MB in all")
