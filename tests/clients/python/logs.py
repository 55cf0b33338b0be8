"""What the worker prints and stores, with the usual ways to configure logging."""
import sys
from importlib import import_module
from textwrap import dedent
from unittest import TestCase

from harness.output import OutputScenario

TASK = """
    @app.task(queue=queue, track=True, retries=0)
    def sign_in(logger="shop"):
        logging.getLogger(logger).info("signed in")
        logging.getLogger(logger).warning("password=sesame")
        raise KeyError("the job's own error")
"""
CONFIGURE = """
    import logging.config
    def configure(logger="shop", level="INFO", **more):
        private = {"()": lambda: lambda record: "sesame" not in record.getMessage()}
        console = {"class": "logging.StreamHandler", "filters": ["private"], "level": level}
        job = {"class": "queen_broker.JobLogHandler", "filters": ["private"]}
        logging.config.dictConfig({
            "version": 1, "filters": {"private": private},
            "handlers": {"console": console, "job": job},
            "loggers": {logger: {"handlers": ["console", "job"], "level": "INFO"}}, **more})
"""


class Logs(OutputScenario):
    language = "python"

    def run_job(self, set_up, *options, **args):
        """Returns the stored lines of the handler."""
        self.work(*options, python=dedent(CONFIGURE) + dedent(set_up) + "\n" + dedent(TASK))
        self.enqueue("sign_in", "j", **args)
        self.finished("j")
        return [each["text"] for each in self.broker.call(self.job_path("j") + "/log")["lines"]
                if not each.get("event")]

    def assert_printed(self, ordinary, secret):
        self.assertEqual([self.log().count(each) for each in ("signed in", "sesame")],
                         [ordinary, secret])

    def test_a_line_is_printed_once_and_a_filtered_one_nowhere(self):
        self.assertEqual(self.run_job("configure()"), ["signed in"])
        self.assert_printed(1, 0)

    def test_so_it_is_in_a_child_process(self):
        self.assertEqual(self.run_job("configure()", "--processes", 1), ["signed in"])
        self.assert_printed(1, 0)
        self.wait_for_log("the job's own error")

    def test_the_command_prints_the_levels_that_the_applications_handler_leaves(self):
        self.assertEqual(self.run_job("configure(level='WARNING')"), ["signed in"])
        self.assert_printed(1, 0)

    def test_the_command_prints_what_the_application_writes_to_a_file(self):
        self.run_job("log.addHandler(logging.FileHandler('shop.log'))")
        self.assert_printed(1, 1)

    def test_the_command_prints_what_djangos_own_handler_does_not(self):
        self.run_job("""
            import django, django.conf
            django.conf.settings.configure()
            django.setup()
        """, logger="django.request")
        self.assert_printed(1, 1)

    def test_a_filter_of_the_application_also_covers_djangos_loggers(self):
        self.assertEqual(self.run_job("configure('django')", logger="django.request"),
                         ["signed in"])
        self.assert_printed(1, 0)

    def test_a_chatty_child_keeps_its_newest_lines_and_all_values_in_bounded_memory(self):
        self.work("--processes", 1, "--max-memory", 150, python="""
            logging.basicConfig(filename=os.devnull)

            @app.task(queue=queue, track=True)
            async def talk():
                for n in range(40_000):
                    log.info("%d %s", n, "x" * 8000)
                    if n % 100 == 0:
                        current_job().write(n)
        """)
        self.enqueue("talk", "j")
        self.assertEqual(self.finished("j")["errors"], [])
        self.follow("j")
        self.assertEqual(self.shown("j"), list(range(0, 40_000, 100)))
        self.assertEqual([each[3].split()[0] for each in self.lines("j")[-101:]],
                         [*map(str, range(39_900, 40_000)), "attemptEnded"])

    def test_a_child_sends_its_output_in_the_next_turn_of_its_loop(self):
        self.work("--processes", 1, python="""
            @app.task(queue=queue, track=True, retries=0)
            async def crash():
                log.info("last words")
                current_job().write(1)
                await asyncio.sleep(0)
                os._exit(3)
        """)
        self.enqueue("crash", "j")
        self.finished("j")
        self.follow("j")
        self.assertIn("last words", [each[3] for each in self.lines("j")])
        self.assertEqual(self.shown("j"), [1])

    def test_the_default_of_dict_config_does_not_silence_the_worker(self):
        self.run_job("configure()")
        self.wait_for_log("the job's own error")

    def test_nor_does_it_in_a_start_hook(self):
        self.run_job("app.on_start(configure)")
        self.wait_for_log("the job's own error")

    def test_a_program_can_still_silence_the_worker(self):
        self.run_job("configure(); logging.getLogger('queen_broker').setLevel('CRITICAL')")
        self.assertNotIn("the job's own error", self.log())

    def test_a_worker_without_the_handler_on_a_logger_does_not_start(self):
        for set_up in ("", "logging.handlers.QueueListener(None, stored)",
                       "logging.root.addHandler(stored); app.on_start(reset)"):
            worker = self.work(python=dedent("""
                import logging.config
                log.removeHandler(stored)
                def reset(): logging.config.dictConfig({"version": 1, "root": {"handlers": []}})
            """) + set_up + dedent(TASK))
            self.assertEqual(worker.wait(60), 1)
        self.assertEqual(self.log().count("error: store_logs needs a JobLogHandler"), 3)

    def test_the_command_still_prints_if_the_root_logger_only_stores(self):
        self.assertEqual(self.run_job("logging.root.addHandler(stored)", logger="other"),
                         ["signed in", "password=sesame"])
        self.assert_printed(1, 1)

    def test_logging_stays_as_it_is(self):
        self.work(python="""
            methods = lambda: (logging.Logger.callHandlers, logging.Handler.handle)
            original = methods()
            app.task(queue=queue, name="compare", track=True)(lambda: methods() == original)
        """)
        self.enqueue("compare", "j")
        self.assertIs(self.finished("j")["result"], True)

    def test_the_commands_handler_is_a_plain_stream_handler(self):
        self.run_job("""
            def add_filter():
                [console] = [each for each in logging.root.handlers
                             if type(each) is logging.StreamHandler]
                console.addFilter(lambda record: "sesame" not in record.getMessage())
            app.on_start(add_filter)
        """)
        self.assert_printed(1, 0)

    def test_a_handler_may_be_a_mock(self):
        self.run_job("""
            from unittest.mock import MagicMock
            log.addHandler(MagicMock(level=0))
        """)
        self.assertIn("the job's own error", self.finished("j")["lastError"])

    def test_a_handler_needs_only_a_level_and_handle(self):
        self.run_job("""
            from types import SimpleNamespace
            log.addHandler(SimpleNamespace(level=0, handle=lambda record: None))
        """)
        self.assertIn("the job's own error", self.finished("j")["lastError"])
        self.assert_printed(1, 1)

    def test_a_jobs_own_logger_and_handler_class_are_not_kept(self):
        self.work(python="""
            import gc, weakref

            def log_privately():
                class Private(logging.Handler):
                    def handle(self, record): pass
                logger = logging.Logger("shop.order-7")
                logger.parent, logger.handlers = log, [Private()]
                logger.warning("signed in")
                return weakref.ref(Private)

            @app.task(queue=queue, track=True)
            def kept():
                kind = log_privately()
                gc.collect()
                return [kind() is not None, "shop.order-7" in logging.root.manager.loggerDict]
        """)
        self.enqueue("kept", "j")
        self.assertEqual(self.finished("j")["result"], [False, False])
        self.assert_printed(1, 0)

    def test_a_stream_handler_needs_no_stream(self):
        self.assertEqual(len(self.run_job("""
            class Shipper(logging.StreamHandler):
                __init__, emit = logging.Handler.__init__, logging.NullHandler.emit
                flush = logging.Handler.flush
            log.addHandler(Shipper())
        """)), 2)


class Names(TestCase):
    def test_the_loggers_of_the_worker_keep_their_names_when_code_moves(self) -> None:
        import_module("queen_broker.worker")
        names = {vars(module)["log"].name for name, module in list(sys.modules.items())
                 if name.startswith("queen_broker.worker.") and "log" in vars(module)}
        expected = """acks admission at_most_once control declarations drain fetcher hookless_tasks
            host lease outcome output pool processes progress reports state steps timers unread"""
        self.assertEqual(names, {"queen_broker.jobs",
                                 *(f"queen_broker.worker.{name}" for name in expected.split())})
