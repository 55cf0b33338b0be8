"""The project's App, whose jobs follow Django's transactions and its test runner."""
import inspect
from collections.abc import Iterator
from functools import cache, partial
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections
from django.db.models.signals import post_migrate

from ..app import App
from ..base.background import complete
from ..base.options import unknown
from ..protocol.message import NewJob
from ..protocol.sql import IDENTITY
from ..testing import Recorder
from .commits import on_commit
from .test_runner import is_running_tests

# It reads only the catalogue, because an error would abort the caller's transaction.
_CAN_ENQUEUE = f"""
    SELECT count(*), {IDENTITY} FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
    WHERE n.nspname = 'queen' AND p.proname = 'enqueue_batch'
      AND has_schema_privilege(n.oid, 'USAGE') AND has_function_privilege(p.oid, 'EXECUTE')"""

_options = {name.lower(): value for name, value in getattr(settings, "QUEEN", {}).items()}
_alias: str = _options.pop("database", DEFAULT_DB_ALIAS)
_is_shared: bool | None = _options.pop("shared_database", None)
_test_mode: bool | None = _options.pop("test_mode", None)
_known = inspect.signature(App).parameters.keys()
if _unknown := _options.keys() - _known:
    raise ImproperlyConfigured(f"the setting QUEEN has an unknown key: {min(_unknown).upper()} "
                               f"({unknown('App', min(_unknown), _known)})")

app: App = App(**_options)
app._registry.local_zone = None if settings.TIME_ZONE in ("UTC", "Etc/UTC") else settings.TIME_ZONE


def _follow_test_runner() -> Recorder | None:
    is_test = is_running_tests() if _test_mode is None else _test_mode
    # A thread or an exit hook of the tests may outlive the runner.
    return _test_recorder() if is_test or _test_recorder.cache_info().currsize else None


@cache
def _test_recorder() -> Recorder:
    recorder = Recorder(app)
    # A TransactionTestCase sends this signal when it empties the tables after each test.
    post_migrate.connect(lambda **_: recorder.clear(), weak=False)
    return recorder


app._producer.default_recorder = _follow_test_runner


@app.around_enqueue
def _follow_django(job: NewJob) -> Iterator[None]:
    if job.connection is None and (connection := connections[_alias]).in_atomic_block:
        if not app._producer.recorder and _shares_database(connection):
            job.connection, job._is_shared = connection, True
        else:
            job.after_commit = partial(on_commit, connection)
    yield


def _shares_database(connection: Any) -> bool:
    global _is_shared
    if _is_shared is None and connection.vendor == "postgresql":
        with connection.cursor() as cursor:
            cursor.execute(_CAN_ENQUEUE)
            functions, identity = cursor.fetchone()
        _is_shared = functions > 0 and complete(app._producer.has_database(identity, False))
        if _is_shared is None:  # no broker responds, and the next enqueue asks again
            return True
        if functions and not _is_shared:
            app._warnings.warn("Django's database has a schema queen that the App's broker does "
                               "not use, so jobs are sent after their transactions")
    return bool(_is_shared)
