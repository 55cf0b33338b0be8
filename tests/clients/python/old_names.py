"""Names that programs for 0.3.0 use."""
import logging
import logging.config
import sys
import unittest
from logging.handlers import BufferingHandler
from unittest import mock

from queen_broker import App, Schedules, moved

OLD, NEW = "queen_broker.producer", "queen_broker.client.producer"
RENAMED = ["branches", "compat", "options", "producer", "queue_requests", "queues", "sender",
           "steps", "tracing", "transport", "waking"]
WORKER = [f"queen_broker.worker.{name}" for name in """
    acks admission at_most_once control declarations drain fetcher hookless_tasks host lease outcome
    output pool processes progress reports state steps timers unread""".split()]
log = logging.getLogger(NEW)


class Loggers(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(self.reset)
        self.reset()

    def reset(self) -> None:
        for name, logger in logging.root.manager.loggerDict.items():
            if isinstance(logger, logging.Logger):
                logger.disabled = False
                if name in (OLD, NEW):
                    logger.handlers, logger.filters, logger.propagate = [], [], True
                    logger.setLevel(logging.NOTSET)
        logging.root.manager.loggerDict.pop(OLD, None)

    def messages(self) -> list[str]:
        """Those that reach the library's logger."""
        with self.assertLogs("queen_broker", logging.DEBUG) as logs:
            logging.getLogger("queen_broker").setLevel(logging.INFO)
            for message in ("debug", "info", "warning"):
                getattr(log, message)(message)
            logging.getLogger("queen_broker").info("end")
        return [record.getMessage() for record in logs.records[:-1]]

    def test_every_renamed_logger_can_be_captured_under_either_name(self) -> None:
        for old in (f"queen_broker.{name}" for name in RENAMED):
            for name in (old, moved.PATHS[old]):
                with self.assertLogs(name, logging.DEBUG) as logs:
                    logging.getLogger(moved.PATHS[old]).debug("text")
                self.assertEqual(logs.output, [f"DEBUG:{name}:text"])

    def test_the_worker_has_the_loggers_of_its_released_modules(self) -> None:
        names = {vars(module)["log"].name for name, module in list(sys.modules.items())
                 if name.startswith("queen_broker.worker.") and "log" in vars(module)}
        self.assertEqual(names, {"queen_broker.jobs", *WORKER})

    def test_each_setting_works_under_either_name(self) -> None:
        settings = [("level", logging.DEBUG, ["debug", "info", "warning"]),
                    ("level", logging.WARNING, ["warning"]),
                    ("filters", [lambda record: record.msg != "warning"], ["info"]),
                    ("propagate", False, []), ("disabled", True, [])]
        for name in (OLD, NEW):
            for setting, value, expected in settings:
                with self.subTest(name=name, setting=setting):
                    self.reset()
                    logging.getLogger(OLD)
                    logging.getLogger(name).addHandler(logging.NullHandler())
                    setattr(logging.getLogger(name), setting, value)
                    self.assertEqual(self.messages(), expected)

    def test_a_handler_of_both_names_gets_a_record_once(self) -> None:
        shared, own = BufferingHandler(9), BufferingHandler(9)
        logging.getLogger(OLD).handlers = [shared, own]
        log.addHandler(shared)
        self.assertEqual(self.messages(), ["info", "warning"])
        self.assertEqual([len(each.buffer) for each in (shared, own)], [2, 2])

    def test_dict_config_may_list_either_name_or_a_new_parent(self) -> None:
        for name in (OLD, NEW, "queen_broker.client"):
            with self.subTest(name=name):
                self.reset()
                handler = BufferingHandler(9)
                logging.config.dictConfig({
                    "version": 1, "handlers": {"list": {"()": lambda: handler}},
                    "loggers": {name: {"level": "INFO", "handlers": ["list"]}}})
                self.addCleanup(logging.getLogger(name).setLevel, logging.NOTSET)
                self.addCleanup(logging.getLogger(name).removeHandler, handler)
                log.info("text")
                self.assertEqual(len(handler.buffer), 1)


class Attributes(unittest.TestCase):
    def test_a_program_can_assign_the_schedules_of_a_task(self) -> None:
        task = App().task(name="report")(lambda: None)
        with mock.patch.object(task, "schedules", None):
            self.assertIsNone(task.schedules)
        self.assertIsInstance(task.schedules, Schedules)
        task.schedules = ["daily"]
        self.assertEqual(task.options(priority=1).schedules, ["daily"])
