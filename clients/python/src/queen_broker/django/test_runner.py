"""Finds out whether Django's tests are running."""
import inspect
import os
import sys
from functools import cache
from typing import Any

from django.core.exceptions import ImproperlyConfigured

from ..base.private_names import warn_of_change


def is_running_tests() -> bool:
    """Django's runner and pytest-django both call `setup_test_environment`.

    Only a private class shows that call. `mail.outbox` proves nothing, because the locmem backend
    also creates it outside tests. Nor does the module, which production code may import.
    """
    if (utils := sys.modules.get("django.test.utils")) is None:
        return False
    if hasattr(getattr(utils, "_TestState", None), "saved_data"):
        return True
    # Another thread may be in the middle of importing the module.
    if (set_up := getattr(utils, "setup_test_environment", None)) and not _saves_state(set_up):
        if _has_test_command():
            raise ImproperlyConfigured(
                "this version of Django does not show whether its tests are running; set "
                'QUEEN["TEST_MODE"] to True, or to False if the tests should reach the broker')
        warn_of_change("Django's _TestState", 'tests need QUEEN["TEST_MODE"]')
    return False


@cache
def _saves_state(set_up: Any) -> bool:
    """Whether `setup_test_environment` uses the private names, which only its call creates."""
    code = getattr(inspect.unwrap(set_up), "__code__", None)
    return code is not None and {"_TestState", "saved_data"} <= set(code.co_names)


def _has_test_command() -> bool:
    """A worker that a test has started inherits pytest's variables, but does not import pytest."""
    has_variable = "PYTEST_VERSION" in os.environ or "PYTEST_CURRENT_TEST" in os.environ
    return sys.argv[1:2] == ["test"] or has_variable and "pytest" in sys.modules
