"""Follows the procedures in docs/operations beside running applications.

Nothing that was confirmed may be lost, and no enqueue may fail or wait 3 s outside an outage that
the manual announces. A broker of the previous release is built, unless QUEEND_PREVIOUS names one.
QUEEN_CLIENTS_WORK is the folder in which `tests/clients/run` has done its step `build`.
"""
import json
import os
import re
import subprocess
import tarfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import psycopg

import previous
from applications import MAX_WAIT, PACE, Applications, Load
from deployment import ROOT, Proxy, scratch
from shards import ACME, GLOBEX, NAMES, OPERATOR, ShardTest, by_header, configuration
from shops import Shop, Shops
from support.aws import sqs_client
from support.tokens import SECRET
from support.waiting import eventually


def execute(url, sql):
    with psycopg.connect(url, autocommit=True) as connection:
        cursor = connection.execute(sql)
        return cursor.fetchone()[0] if cursor.description else None


def replication_sql():
    """Returns the SQL blocks of the section on logical replication."""
    section = (ROOT / "docs/postgresql.md").read_text().split("\n## Logical replication\n")[1]
    return re.findall(r"```sql\n(.*?)```", section.split("\n## ")[0], re.S)


class ProcedureTest(ShardTest):
    """Every tenant starts in the shard `a`, which has one broker."""

    def setUp(self):
        super().setUp()
        self.assign(GLOBEX, "a")
        self.absent = Proxy(self).address  # nothing listens there
        self.backup = scratch(self) / "backup"

    def start(self, database, libraries=ROOT / "clients"):
        self.broker = self.start_broker(database, ACME, GLOBEX)
        self.start_proxy([self.broker.address] * 2, [self.absent] * 2)
        url = database.url if database else self.broker.conninfo
        self.acme = self.start_applications(ACME, url, libraries)

    def start_applications(self, tenant, database, libraries=ROOT / "clients"):
        applications = Applications(self, tenant)
        applications.start_clients(libraries)  # first, so that the library creates the queue
        applications.start_sql(database)
        return applications

    def replace_broker(self, new):
        self.proxy.reload({self.broker.address: new.address})
        self.broker.stop()
        self.broker = new

    def on_broker_machine(self, *command):
        return self.queenctl(*command, "--config", self.broker.folder / "queen.yaml",
                             "--data", self.broker.folder / "data")

    def restore(self, database):
        """Restores the backup as on a new machine."""
        folder = scratch(self)
        (folder / "queen.yaml").write_text(configuration([], database))
        self.queenctl("restore", self.backup,
                      "--config", folder / "queen.yaml", "--data", folder / "data")

    def beside(self, transaction, procedure):
        """Runs a procedure. The transaction stays open for longer than an enqueue may wait."""
        with ThreadPoolExecutor(1) as pool:
            result = pool.submit(procedure)
            try:
                eventually(lambda: result.done() or transaction.blocks_another())
                self.acme.advance(int(MAX_WAIT / PACE))
            finally:
                transaction.commit()
            return result.result()


class BackupAndRestore(ProcedureTest):
    def back_up(self):
        """Returns the position up to which the backup must be complete."""
        position = self.acme.position()
        transaction = self.acme.open_transaction()
        self.on_broker_machine("backup", self.backup)
        transaction.commit()
        self.acme.advance()
        eventually(lambda: f"transaction {transaction.pid}" in self.acme.runs())
        return position

    def test_a_backup_of_a_running_broker_has_everything_confirmed_before_it(self):
        self.start(self.a)
        position = self.back_up()
        with self.acme.outage():
            self.broker.stop()
            self.restore(self.b)
            self.acme.use_database(self.b.url)
            self.replace_broker(self.start_broker(self.b, ACME))
        self.acme.forget_since(position)
        self.acme.verify()

    def test_a_running_broker_serves_a_database_that_was_restored_under_it(self):
        def drop_schema():
            try:
                execute(self.a.url, "DROP SCHEMA queen CASCADE")
            except psycopg.errors.DeadlockDetected:
                return False
            return True

        self.start(self.a)
        position = self.back_up()
        with self.acme.outage():
            eventually(drop_schema)
            self.restore(self.a)
            # Some connections recover later than the first.
            self.acme.advance(50)
        self.acme.forget_since(position)
        self.acme.verify()

    def test_an_embedded_database_moves_to_an_external_server(self):
        self.start(None)
        self.beside(self.acme.open_transaction(), lambda: self.on_broker_machine("compact"))
        with self.acme.outage():
            self.acme.use_database(None)
            self.broker.stop()
            self.on_broker_machine("backup", self.backup)
            self.on_broker_machine("restore", self.backup, "--database", self.b.url)
            self.acme.use_database(self.b.url)
            self.replace_broker(self.start_broker(self.b, ACME))
        self.acme.verify()


class Compaction(ProcedureTest):
    def test_a_full_compaction_names_its_blocker_and_lets_others_pass(self):
        self.start(self.a)
        transaction = self.acme.open_transaction()
        output = self.beside(transaction, lambda: self.on_broker_machine("compact", "--full"))
        self.assertRegex(output, rf"\b{transaction.pid}\b")
        self.acme.verify()


class Upgrade(ProcedureTest):
    def upgrade(self):
        return self.beside(self.acme.open_transaction(), lambda: self.start_broker(self.a, ACME))

    def test_from_the_dump_of_the_previous_schema(self):
        newest = max((ROOT / "tests/sql/upgrade").glob("release_*.tar.xz"),
                     key=lambda path: int(re.search(r"\d+", path.name)[0]))
        with tarfile.open(newest) as archive:
            dump = archive.extractfile(newest.name.replace(".tar.xz", ".sql")).read()
        subprocess.run([self.a.programs / "psql", "-Xq", "-vON_ERROR_STOP=1", self.a.url],
                       input=dump, stdout=subprocess.DEVNULL, check=True)
        self.acme = Applications(self, ACME)
        self.acme.start_sql(self.a.url)
        self.start_proxy([self.upgrade().address] * 2, [self.absent] * 2)
        self.acme.start_clients()
        self.acme.verify()

    def test_beside_a_broker_of_the_previous_release(self):
        libraries = previous.libraries(Path(os.environ["QUEEN_CLIENTS_WORK"]))
        with mock.patch.dict(os.environ, QUEEND=previous.broker()):
            self.start(self.a, libraries)
        shops = Shops(self, ACME)
        shops.each(Shop.start, f"http://{self.proxy.address}")
        load = Load(self, self.broker, ACME)
        new = self.upgrade()
        shops.each(Shop.resume_workflows, "old broker")
        shops.each(Shop.add_worker, new.url)
        shops.each(Shop.resume_workflows, "both brokers")
        load.verify()
        self.replace_broker(new)
        shops.each(Shop.resume_workflows, "new broker")
        shops.each(Shop.finish_long_jobs)
        shops.each(Shop.upgrade_library, new.url)
        shops.each(Shop.resume_workflows, "new libraries")
        shops.each(Shop.verify)
        self.acme.verify()


class LogicalReplication(ProcedureTest):
    def test_the_subscriber_takes_over(self):
        add_key, publish, finish = replication_sql()
        self.a.query("ALTER ROLE broker REPLICATION")
        self.b.query("ALTER SYSTEM SET wal_retrieve_retry_interval = '10ms'")
        self.b.query("SELECT pg_reload_conf()")
        self.start(self.a)

        def subscribe():
            schema = subprocess.check_output(
                [self.a.programs / "pg_dump", "--schema-only", "--schema=queen", self.a.url])
            subprocess.run([self.b.programs / "psql", "-Xq", "-vON_ERROR_STOP=1", self.b.url],
                           input=schema, stdout=subprocess.DEVNULL, check=True)
            execute(self.b.url, add_key)
            execute(self.a.url, publish)
            self.b.query(f"CREATE SUBSCRIPTION queen CONNECTION '{self.a.url}' PUBLICATION queen")

        self.beside(self.acme.open_transaction(), subscribe)
        eventually(lambda: execute(
            self.b.url, "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel"))
        self.acme.advance()
        with self.acme.outage():
            self.acme.use_database(None)
            self.broker.stop()
            end = execute(self.a.url, "SELECT pg_current_wal_lsn()")
            eventually(lambda: execute(
                self.a.url, f"SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots"))
            self.b.query("DROP SUBSCRIPTION queen")
            execute(self.b.url, finish)
            self.acme.use_database(self.b.url)
            self.replace_broker(self.start_broker(self.b, ACME))
        self.acme.verify()


class Move(ProcedureTest):
    def for_acme(self, broker, *command, status=0):
        token = scratch(self) / "token"
        token.write_text(OPERATOR["Authorization"].removeprefix("Bearer "))
        self.queenctl(*command, "--url", broker.url, "--tenant", ACME, "--token-file", token,
                      status=status)

    def freeze_of(self, broker):
        status, text = broker.http("GET", "/api/v1/resources/tenant/freeze", None, by_header(ACME))
        self.assertEqual(status, 200, text)
        return json.loads(text)

    def test_a_frozen_tenant_moves_to_a_new_shard_while_another_keeps_working(self):
        self.start(self.a)
        acme, old = self.acme, self.broker
        globex = self.start_applications(GLOBEX, self.a.url)
        # This client bypasses the proxy, so it keeps reaching the old shard.
        stray = acme.sqs_producer("stray", sqs_client(old.url, NAMES[ACME], SECRET))
        eventually(lambda: stray.confirmed)
        finish_job = acme.start_long_job()
        transaction = acme.open_transaction()

        with acme.outage():
            self.for_acme(old, "freeze", "--wait", "2s", status=1)
            self.assertGreaterEqual(self.freeze_of(old)["leased"], 1)
            finish_job()
            eventually(lambda: self.freeze_of(old)["leased"] == 0)
            # The freeze must also wait for the transaction, whose commit would miss the backup.
            self.for_acme(old, "freeze", "--wait", "2s", status=1)
            transaction.commit()
            self.for_acme(old, "freeze")
            eventually(lambda: stray.rejected and acme.sql.rejected)

            self.assign(ACME, "moving")
            self.proxy.reload()
            self.on_broker_machine("backup", self.backup)
            self.restore(self.b)
            new = self.start_broker(self.b, ACME)
            self.assertTrue(self.freeze_of(new)["frozen"])
            self.assertEqual(self.delete(new, GLOBEX), 200)

            self.assign(ACME, "b")
            self.proxy.reload({self.absent: new.address})
            acme.use_database(self.b.url)
            self.for_acme(new, "unfreeze")
        self.assertTrue(self.freeze_of(old)["frozen"])
        self.assertEqual(self.delete(old, ACME), 200)

        acme.verify(stray)
        globex.verify()
        for applications in (acme, globex):
            self.assertEqual([name for name, runs in applications.runs().items() if runs > 1], [])
        self.assert_tenants(self.a, GLOBEX)
        self.assert_tenants(self.b, ACME)
