"""The jobs of the libraries that today's broker does not serve. README.md describes the dump."""
import lzma
import subprocess
import uuid
from collections.abc import Callable
from pathlib import Path

from harness.broker import KEY, Broker, shared_broker
from harness.flows import Application
from support.psql import psql_command

from .beginnings import begin_failures, begin_fan_out, begin_saga, begin_waits

Beginning = Callable[[Application, str], None]

DUMP = Path(__file__).with_name("frozen.sql.xz")
FROZEN: dict[str, list[Beginning]] = {
    "0.1.0": [begin_waits, begin_fan_out],
    "0.2.0": [begin_waits, begin_fan_out, begin_failures],
    "0.3.0": [begin_waits, begin_fan_out, begin_failures, begin_saga],
}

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


def thaw() -> Broker:
    """Starts a broker that upgrades a copy of the dump."""
    return broker_with(lzma.decompress(DUMP.read_bytes()).decode() + _REJUVENATE)
