// Enqueues through the application's database driver. Drivers are recognized by their methods, so none is a dependency.

/** Runs a statement with the placeholders `$1` and `$2` in an open transaction. */
export type SqlFunction = (sql: string, params: string[]) => PromiseLike<unknown>;

type Has<Method extends string> = Record<Method, (...args: never[]) => unknown>;

/** A client of node-postgres, a transaction of Drizzle, Prisma, Kysely, Knex or postgres.js, or a function. */
export type SqlConnection =
  | { query(text: string, values: string[]): Promise<unknown> }
  | Has<'execute'>
  | Has<'$queryRawUnsafe'>
  | Has<'executeQuery'>
  | Has<'raw'>
  | Has<'unsafe'>
  | SqlFunction;

type Method = 'query' | 'execute' | '$queryRawUnsafe' | 'executeQuery' | 'raw' | 'unsafe';
type Driver = Record<Method, (...args: unknown[]) => PromiseLike<unknown>> & Record<string, unknown>;

interface Adapter {
  /** A method that this driver has, and the later ones in the list do not. */
  readonly method: Method;
  /** Whether a statement could run on any connection, and so outside the caller's transaction. */
  isPool(driver: Driver): boolean;
  run(driver: Driver, sql: string, params: string[]): PromiseLike<unknown>;
}

const PRISMA: Adapter = {
  method: '$queryRawUnsafe',
  isPool: (prisma) => prisma.$connect !== undefined,
  run: (prisma, sql, params) => prisma.$queryRawUnsafe(sql, ...params),
};
const KYSELY: Adapter = {
  method: 'executeQuery',
  isPool: (kysely) => kysely.isTransaction === false,
  run: (kysely, sql, parameters) =>
    kysely.executeQuery({ sql, parameters, query: { kind: 'RawNode', sqlFragments: [sql], parameters: [] } }),
};
const POSTGRES_JS: Adapter = {
  method: 'unsafe',
  isPool: (postgres) => !postgres.savepoint && !postgres.release,
  run: (postgres, sql, params) => postgres.unsafe(sql, params),
};
const KNEX: Adapter = {
  method: 'raw',
  isPool: (knex) => !knex.isTransaction,
  run: (knex, sql, params) => knex.raw(sql.replace(/\$\d/g, '?'), params),
};
const DRIZZLE: Adapter = {
  method: 'execute',
  isPool: ({ rollback, $client }) => !rollback && (!$client || isPool($client as Driver)),
  run: (drizzle, sql, params) => drizzle.execute({ getSQL: () => ({ toQuery: () => ({ sql, params }) }) }),
};
const NODE_POSTGRES: Adapter = {
  method: 'query',
  // Also pg-promise's database, and TypeORM's DataSource and its default manager.
  isPool: (pg) => 'idleCount' in pg || '$pool' in pg || ('getRepository' in pg && !pg.queryRunner),
  run: (pg, sql, params) => pg.query(sql, params),
};

/** Drizzle's `query` is not a function. An application's own wrapper with a method `query` may have any others. */
const ADAPTERS = [PRISMA, NODE_POSTGRES, KYSELY, POSTGRES_JS, KNEX, DRIZZLE];

function adapterOf(driver: Driver): Adapter | undefined {
  return ADAPTERS.find(({ method }) => typeof driver[method] === 'function');
}

function isPool(driver: Driver): boolean {
  return adapterOf(driver)?.isPool(driver) ?? false;
}

/** @throws TypeError if the message with this JSON cannot be part of the connection's transaction */
export function checkTransactional(connection: SqlConnection, json: string): void {
  const driver = connection as Driver;
  const problem = 'connection is a pool, so the job would not roll back with your data: pass the transaction';
  if (isPool(driver)) throw new TypeError(problem);
  // PostgreSQL's error for these would abort the caller's transaction.
  if (/(?<!\\)(\\\\)*\\u(0000|d[89a-f])/.test(json)) {
    throw new TypeError('a job in a transaction cannot contain a NUL character or a lone surrogate');
  }
}

export function toFunction(connection: SqlConnection): SqlFunction {
  const adapter = adapterOf(connection as Driver);
  if (adapter) return (sql, params) => adapter.run(connection as Driver, sql, params);
  if (typeof connection === 'function') return connection;
  throw new TypeError('connection is not a transaction of a known driver: pass a function of (sql, params)');
}

/** Tells a database from its copies. A broker reports the same of its own. */
const IDENTITY = "extract(epoch FROM pg_postmaster_start_time())::text || '/' || current_database()";

interface Staged {
  /** The time on the database's clock, in milliseconds since the epoch. */
  readonly at: number;
  /** Its `IDENTITY`, unless the connection has returned no row. */
  readonly database?: string;
}

/**
 * Stages the JSON of a message in the connection's transaction. A broker relays it after the commit.
 */
export async function stage(run: SqlFunction, json: string, tenant?: string): Promise<Staged> {
  // Some drivers would encode a jsonb parameter a second time, and some cannot read a void column.
  const select = `SELECT (extract(epoch FROM clock_timestamp()) * 1000)::text AS at, ${IDENTITY} AS database FROM`;
  const items = `[${json}]`;
  const result = await (tenant
    ? run(`${select} queen.enqueue_for_tenant($1::text::uuid, $2::text::jsonb)`, [tenant, items])
    : run(`${select} queen.enqueue_batch($1::text::jsonb)`, [items]));
  const rows = ((result as { rows?: unknown } | undefined)?.rows ?? result) as Record<string, string>[] | undefined;
  // A function may return its rows in another form.
  return { at: Number(rows?.[0]?.at) || Date.now(), database: rows?.[0]?.database };
}
