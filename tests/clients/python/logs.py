"""What the worker prints and stores, with the usual ways to configure logging."""
import sys
from importlib import import_module
from importlib.util import find_spec
from textwrap import dedent
from unittest import TestCase, skipUnless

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
    def redact(record):
        if "sesame" in record.msg:
            record.msg = record.msg.replace("sesame", "***")
        return True
    def configure(logger="shop", level="INFO", **more):
        private = {"()": lambda: lambda record: "sesame" not in record.getMessage()}
        console = {"class": "logging.StreamHandler", "filters": ["private"], "level": level}
        logging.config.dictConfig({
            "version": 1, "filters": {"private": private}, "handlers": {"console": console},
            "loggers": {logger: {"handlers": ["console"], "level": "INFO"}}, **more})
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

    def test_a_handler_that_is_not_on_the_loggers_chain_stores_nothing(self):
        self.assertEqual(self.run_job("""
            configure()
            tracker, original = logging.FileHandler(os.devnull), logging.Logger.callHandlers
            def call_handlers(logger, record):
                original(logger, record)
                tracker.handle(record)
            logging.Logger.callHandlers = call_handlers
        """), ["signed in"])

    @skipUnless(find_spec("sentry_sdk"), "Sentry is not installed")
    def test_nor_does_sentry(self):
        self.assertEqual(self.run_job("""
            import sentry_sdk
            configure()
            sentry_sdk.init(auto_enabling_integrations=False)
        """), ["signed in"])

    @skipUnless(sys.version_info >= (3, 12), "a filter cannot return a copy")
    def test_the_copy_of_a_filter_wins(self):
        self.assertEqual(self.run_job("""
            def clean(record):
                text = record.getMessage().replace("sesame", "***")
                return logging.makeLogRecord({**vars(record), "msg": text})
            log.addHandler(logging.FileHandler(os.devnull))
            log.handlers[0].addFilter(clean)
        """), ["signed in", "password=***"])

    @skipUnless(sys.version_info >= (3, 12), "a filter cannot return a copy")
    def test_a_copy_that_still_has_the_secret_does_not_win(self):
        self.assertEqual(self.run_job("""
            import copy
            for each in copy.copy, redact, copy.copy:
                log.addHandler(logging.FileHandler(os.devnull))
                log.handlers[-1].addFilter(each)
        """), ["signed in", "password=***"])

    @skipUnless(sys.version_info >= (3, 12), "a filter cannot return a copy")
    def test_a_copy_that_only_adds_to_the_line_does_not_win(self):
        self.assertEqual(self.run_job("""
            def for_audit(record):
                return logging.makeLogRecord({**vars(record), "msg": record.msg + " card=4111"})
            log.addHandler(logging.FileHandler(os.devnull))
            log.handlers[0].addFilter(for_audit)
        """), ["signed in", "password=sesame"])

    @skipUnless(sys.version_info >= (3, 12), "a filter cannot return a copy")
    def test_a_copy_that_replaces_a_secret_with_another_stores_neither(self):
        self.assertEqual(self.run_job("""
            def for_audit(record):
                text = record.msg.replace("sesame", "of ada")
                return logging.makeLogRecord({**vars(record), "msg": text})
            log.addHandler(logging.FileHandler(os.devnull))
            log.handlers[0].addFilter(for_audit)
        """), ["signed in", "password=*** ***"])

    @skipUnless(sys.version_info >= (3, 12), "a filter cannot return a copy")
    def test_a_redacted_traceback_wins_over_an_earlier_copy(self):
        lines = self.run_job("""
            import copy
            def add_error(record):
                record.exc_info = OSError, OSError("the key is swordfish"), None
                return True
            def redact_error(record):
                record.exc_text = "OSError: the key is ***"
                return True
            log.addFilter(add_error)
            for each in copy.copy, redact_error:
                log.addHandler(logging.FileHandler(os.devnull))
                log.handlers[-1].addFilter(each)
            log.propagate = False
            log.addHandler(logging.FileHandler(os.devnull))
        """)
        self.assertEqual(lines[0], "signed in\nOSError: the key is ***")

    @skipUnless(sys.version_info >= (3, 12), "a filter cannot return a copy")
    def test_a_copy_from_the_commands_handler_wins_although_it_skips_the_line(self):
        self.assertEqual(self.run_job("""
            import copy
            def clean(record):
                redact(record := copy.copy(record))
                return record
            log.addHandler(logging.StreamHandler())
            app.on_start(lambda: logging.root.handlers[0].addFilter(clean))
        """), ["signed in", "password=***"])

    def test_the_commands_handler_is_a_plain_stream_handler(self):
        self.assertEqual(self.run_job("""
            app.on_start(lambda: [each.addFilter(redact) for each in logging.root.handlers
                                  if type(each) is logging.StreamHandler])
        """), ["signed in", "password=***"])

    def test_a_handler_may_pass_a_new_record_to_another(self):
        self.assertEqual(self.run_job("""
            class Outer(logging.Handler):
                def handle(self, record):
                    text = record.getMessage().replace("sesame", "***")
                    logging.FileHandler(os.devnull).handle(logging.makeLogRecord({"msg": text}))
            log.addHandler(Outer())
        """), ["signed in", "password=***"])

    @skipUnless(sys.version_info >= (3, 12), "a filter cannot return a copy")
    def test_redacted_arguments_win_over_an_earlier_copy(self):
        lines = self.run_job("""
            def add_key(record):
                record.msg, record.args = "key=%(key)s", {"key": "swordfish"}
                return True
            def render(record):
                return logging.makeLogRecord({"msg": record.getMessage()})
            def redact_key(record):
                record.args["key"] = "***"
                return True
            log.addFilter(add_key)
            for each in render, redact_key:
                log.addHandler(logging.FileHandler(os.devnull))
                log.handlers[-1].addFilter(each)
        """)
        self.assertEqual(lines, ["key=***"] * 2)

    def test_a_handler_may_pass_a_redacted_copy_to_another(self):
        self.assertEqual(self.run_job("""
            import copy
            class Outer(logging.Handler):
                def handle(self, record):
                    redact(record := copy.copy(record))
                    logging.FileHandler(os.devnull).handle(record)
            log.addHandler(Outer())
        """), ["signed in", "password=***"])

    def test_a_filter_on_the_commands_handler_redacts_a_line_that_it_skips(self):
        self.assertEqual(self.run_job("""
            log.addHandler(logging.StreamHandler())
            app.on_start(lambda: logging.root.handlers[0].addFilter(redact))
        """), ["signed in", "password=***"])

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

    def test_a_line_below_the_level_of_every_handler_is_not_formatted(self):
        self.run_job("""
            class Costly:
                def __str__(self):
                    return str(os.write(2, b"it was formatted"))
            quiet = logging.getLogger("quiet")
            quiet.propagate, quiet.handlers = False, [logging.Handler(50), logging.Handler(50)]
            log.addFilter(lambda record: quiet.error("%s", Costly()) or True)
        """)
        self.assert_printed(1, 1)
        self.assertNotIn("it was formatted", self.log())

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
