"""The half-done jobs of every release. README.md describes the dumps."""
import lzma
import subprocess
import uuid
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from harness.broker import KEY, Broker, shared_broker
from harness.flows import Application
from support.psql import psql_command

from . import beginnings as b

Beginning = Callable[[Application, str], None]

_SAGAS = [b.begin_waits, b.begin_fan_out, b.begin_failures, b.begin_saga]
FROZEN: dict[str, list[Beginning]] = {
    "0.1.0": _SAGAS[:2],
    "0.2.0": _SAGAS[:3],
    "0.3.0": _SAGAS,
    "0.4.0": [*_SAGAS, b.begin_races],
    "0.5.0": [*_SAGAS, b.begin_races, b.begin_late_winner],
    "0.6.0": [*_SAGAS, b.begin_races, b.begin_receives],
    "0.7.0": [*_SAGAS, b.begin_races, b.begin_receives, b.begin_unsaved_failures],
    "0.8.0": [*_SAGAS, b.begin_races, b.begin_receives],
}
DUMPS = {"schema_13.sql.xz": ["0.1.0", "0.2.0", "0.3.0"],
         "schema_14.sql.xz": ["0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"]}

# Moves every stored time forward by the dump's age, so that no wait has timed out.
_REJUVENATE = """
do $$ declare age interval := now() - (select at from public.recorded); each record; begin
    for each in select table_name, string_agg(format('%1$I = %1$I + $1', column_name), ', ') as sets
                from information_schema.columns join information_schema.tables
                     using (table_schema, table_name)
                where table_schema = 'queen' and table_type = 'BASE TABLE'
                  and data_type = 'timestamp with time zone' and is_generated = 'NEVER'
                group by table_name
    loop
        execute format('update queen.%I set %s', each.table_name, each.sets) using age;
    end loop;
end $$;
"""


def queue_of(begin: Beginning, release: str, language: str) -> str:
    return f"{begin.__name__.removeprefix('begin_')} {release} {language}"


def broker_with(sql: str) -> Broker:
    """Starts a broker on a new database, in which `sql` has run. The caller must close it."""
    host, name = shared_broker(), f"histories_{uuid.uuid4().hex}"
    host.sql(f"create database {name}")
    conninfo = " ".join(map("=".join, (host.database | {"dbname": name}).items()))
    subprocess.run(psql_command(conninfo), input=sql, text=True, stdout=subprocess.DEVNULL,
                   check=True)
    return Broker(KEY, beside=host, dbname=name)


@contextmanager
def thawed(dump: str) -> Iterator[Broker]:
    """Runs a broker that has upgraded a copy of the dump."""
    sql = lzma.decompress(Path(__file__).with_name(dump).read_bytes()).decode()
    with closing(broker_with(sql + _REJUVENATE)) as broker:
        yield broker
