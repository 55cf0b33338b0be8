"""The option `connection`, with each driver."""
import asyncio
import logging
import uuid
from collections.abc import Iterator
from importlib import import_module
from importlib.util import find_spec
from unittest import mock, skipUnless

import psycopg
from queen_broker import QueenError
from queen_broker.protocol.message import NewJob

from support.broker import reserve_port
from support.runner import slow
from support.tokens import SECRET, token
from support.waiting import eventually

from .case import WorkerCase

TEXT = "100% :name $1 'é' \\u0000"


class Transactions(WorkerCase):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(logging, "lastResort", logging.NullHandler()))
        self.task = self.declare(self.app())

    def declare(self, app):
        return app.task(queue=self.queue, name="step")(lambda n: None)

    def stored(self, **request):
        return [each["data"]["args"]["n"] for each in self.broker.take(self.queue, **request)]

    def check(self, connection, transaction=None):
        task, transaction = self.task.options(connection=connection), transaction or connection
        task.enqueue("rolled back")
        transaction.rollback()
        task.enqueue(TEXT)
        transaction.commit()
        self.assertEqual(self.stored(), [TEXT])

    async def check_async(self, connection, begin):
        task = self.task.options(connection=connection)
        with self.assertRaises(KeyError):
            async with begin():
                self.assertRaisesRegex(TypeError, "enqueue_async", task.enqueue, "plain")
                await task.enqueue_async("rolled back")
                raise KeyError
        async with begin():
            await task.enqueue_many_async([{"n": TEXT}])
        self.assertEqual(self.stored(), [TEXT])

    def url(self, driver):
        return f"postgresql+{driver}://queen@/queen?host={self.broker.database['host']}"


class Connections(Transactions):
    def test_a_function_serves_any_driver(self):
        with psycopg.connect(**self.broker.database) as db:
            self.check(lambda sql, params: db.execute(sql, params).fetchone(), db)

    def test_arguments_keep_their_order_and_their_numbers(self):
        sent = {"zebra": 1e22, "a": 1.0}
        with psycopg.connect(**self.broker.database) as db:
            self.task.options(connection=db).enqueue(sent)
        self.assertEqual(repr(self.stored()), repr([sent]))

    def test_a_database_that_the_broker_does_not_use_is_rejected(self):
        with psycopg.connect(**self.unread_database()) as db:
            self.assertRaisesRegex(QueenError, "not that of the App's broker",
                                   self.task.options(connection=db).enqueue, 1)

    def test_the_cursor_of_a_running_loop_keeps_its_rows(self):
        with psycopg.connect(**self.broker.database) as db, db.cursor() as cursor:
            for (n,), _ in zip(cursor.execute("SELECT generate_series(1, 3)"), range(9)):
                self.task.options(connection=cursor).enqueue(n)
        self.assertEqual(self.stored(), [1, 2, 3])

    def test_a_mistake_leaves_the_transaction_usable(self):
        self.assertRaisesRegex(TypeError, "function of", self.task.options(connection=7).enqueue, 0)
        with psycopg.connect(**self.broker.database) as db:
            for text in "\0", "\ud800", "\\\udfff":
                with self.assertRaisesRegex(ValueError, "NUL character or a lone surrogate"):
                    self.task.options(connection=db).enqueue(text)
            self.check(db)

    @slow
    def test_a_job_enters_the_tenant_of_the_token_and_needs_no_token(self):
        tenant = str(uuid.uuid4())
        secure = self.second_broker(f"auth: {{enabled: true, algorithm: HS256, secret: {SECRET}}}")
        bound = token(role="read-write", queen_tenant=tenant)
        down = f"http://127.0.0.1:{self.enterContext(reserve_port()).getsockname()[1]}"
        for via, credentials in ((secure, bound), (down, bound), (secure, None)):
            with psycopg.connect(**self.broker.database) as db:
                self.declare(self.app(via, token=credentials)).options(connection=db).enqueue(1)
            headers = {"Authorization": f"Bearer {credentials or token(role='read-write')}"}
            self.assertEqual(len(secure.take(self.queue, headers)), 1)


@slow
class Drivers(Transactions):
    """The step `python_latest` repeats these with the drivers that it has."""

    @skipUnless(find_spec("psycopg2"), "psycopg2 is not installed")
    def test_psycopg2(self):
        db = import_module("psycopg2").connect(**self.broker.database)
        self.addCleanup(db.close)
        self.check(db)
        self.check(db.cursor(), db)

    @skipUnless(find_spec("asyncpg"), "asyncpg is not installed")
    def test_asyncpg(self):
        async def run():
            options = {**self.broker.database, "database": "queen", "min_size": 1}
            del options["dbname"]
            async with import_module("asyncpg").create_pool(**options) as pool:
                with self.assertRaisesRegex(TypeError, "not in a transaction"):
                    await self.task.options(connection=pool).enqueue_async(0)
                async with pool.acquire() as db:
                    await self.check_async(db, db.transaction)

        asyncio.run(run())

    def test_sqlalchemy(self):
        driver = "psycopg2" if find_spec("psycopg2") else "psycopg"
        engine = import_module("sqlalchemy").create_engine(self.url(driver), future=True)
        self.addCleanup(engine.dispose)
        self.assertRaisesRegex(TypeError, "not in a transaction",
                               self.task.options(connection=engine).enqueue, 0)
        with engine.connect() as db:
            self.check(db)
        orm = import_module("sqlalchemy.orm")
        self.check(orm.scoped_session(orm.sessionmaker(engine)))

    def test_async_sqlalchemy(self):
        async def run():
            module = import_module("sqlalchemy.ext.asyncio")
            engine = module.create_async_engine(
                self.url("asyncpg" if find_spec("asyncpg") else "psycopg"))
            async with engine.connect() as db:
                await self.check_async(db, db.begin)
            async with module.AsyncSession(engine) as session:
                await self.check_async(session, session.begin)
            await engine.dispose()

        asyncio.run(run())


class Batches(Transactions):
    def test_many_jobs_share_one_statement(self):
        connection, statements = self.enterContext(psycopg.connect(**self.broker.database)), []
        task = self.task.options(
            connection=lambda *statement: statements.append(connection.execute(*statement)))
        task.enqueue_many({"n": n} for n in range(500))
        connection.commit()
        self.assertEqual(len(statements), 1)
        eventually(lambda: self.broker.depth(self.queue) == (500, 0))
        self.assertEqual(self.stored(), list(range(500)))


class AfterCommit(WorkerCase):
    def test_a_chosen_job_id_for_a_cumulative_queue_is_rejected_before_the_commit(self) -> None:
        self.broker.call(f"pop/queue/{self.escaped_queue}?consumerGroup=audit&wait=false")
        app, callbacks = self.app(), []
        task = app.task(queue=self.queue, name="step", track=True)(lambda n: None)

        @app.around_enqueue
        def hold(job: NewJob) -> Iterator[None]:
            job.after_commit = callbacks.append
            yield

        self.assertRaisesRegex(QueenError, "ackMode", task.options(job_id="order-7").enqueue, 0)
        task.options(id="as from Django's backend").enqueue(1)
        [send] = callbacks
        self.assertFalse(send().result().duplicate)
