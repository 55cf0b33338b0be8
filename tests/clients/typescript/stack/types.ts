// This file is only compiled.
import type { NodePgDatabase } from 'drizzle-orm/node-postgres';
import type { Knex } from 'knex';
import type { Transaction } from 'kysely' with { 'resolution-mode': 'import' };
import type { TransactionSql } from 'postgres' with { 'resolution-mode': 'import' };
import { App, type Job, type JobHandle, type RunningJob, type SqlConnection, type Task } from 'queen-broker';
import { capture } from 'queen-broker/testing';
import { z } from 'zod';

const app = new App({ name: 'shop' });
export const captured = capture(app).enqueued[0]?.args;

interface Tree {
  name: string;
  note?: string | null;
  children: readonly Tree[];
  pair: [number, string];
  extra: Record<string, unknown>;
}
declare const tree: Tree;
const plant: Task<Tree> = app.task('plant', {}, (args: Tree) => args.name);
void plant.enqueue(tree);
void app.task('remote', {}).enqueue({ any: 1 });
void app.task('none', {}, () => undefined).enqueue({});

// @ts-expect-error: the handler would get a string
void app.task('date', {}, (args: { at: Date }) => args).enqueue({ at: new Date() });
// @ts-expect-error: the handler would get {}
void app.task('map', {}, (args: { rows: Map<string, number>[] }) => args).enqueue({ rows: [new Map()] });
const tag = app.task('set', {}, (args: { inner: { tags?: Set<string> } }) => args);
// @ts-expect-error: the handler would get {}
tag.schedule({ inner: { tags: new Set() } }, { everyMs: 1000 });

const schema = z.object({ due: z.coerce.date<Date>() });
const invoice = app.task('invoice', { schema, track: true }, ({ due }) => due.getFullYear());
export const handle: Promise<JobHandle<number>> = invoice.enqueue({ due: new Date() });
app
  .task('parsed', { schema: z.object({ ids: z.string().transform((text) => text.split(',')) }) })
  .onFailure(({ args }) => args.ids.join());
// @ts-expect-error: the schema has no such field
void invoice.enqueue({ other: 1 });

class CardDeclined extends Error {
  constructor(readonly reason: string) {
    super(reason);
  }
}
app.workflow('keyed', { errors: { CardDeclined }, key: ({ id }) => id }, ({ id }: { id: number }) => id);
const order = app.workflow('order', { errors: [CardDeclined] }, async ({ id }: { id: number }, job) => {
  const { name } = await job.waitForAny('decision', ['approved', 'rejected'], { timeoutMs: 1000 });
  const decision: 'approved' | 'rejected' = name;
  await job.children('parts', async () => [invoice.call({ due: new Date() })]);
  return id > 0 ? { decision, at: new Date() } : null;
});
export const result: Promise<{ decision: string; at: string } | undefined> = order
  .enqueue({ id: 1 })
  .then((job) => job.result());
export const typed: Promise<JobHandle<number>> = app
  .workflow('due', { schema }, ({ due }) => due.getFullYear())
  .enqueue({ due: new Date() });
// @ts-expect-error: a workflow is always tracked
app.workflow('untracked', { track: false }, () => 1);

declare const job: Job;
export const same: Promise<Tree> = job.step('tree', () => tree, { retries: 3, backoffMs: [10, 100] });
export const nothing: Promise<void> = job.step('void', async () => {});
export const text: Promise<string> = job.step('date', () => new Date());
export const found: Promise<number | null> = job.step('find', () => [1].at(1));
// @ts-expect-error: the handler would get null
export const missing: Promise<number | undefined> = job.step('find', () => [1].at(1));
export const map: Promise<Map<string, number>> = job.step('map', () => new Map<string, number>());
export const set: Promise<Set<string>> = job.step('set', () => new Set([new Date()]));
declare const running: RunningJob;
export const both: Promise<{ one: number; vote: { topic: 'vote' } }> = running.all('both', {
  one: () => job.step('one', () => 1),
  vote: () => job.receive('vote', 'vote'),
});
const count = app.task('count', { track: true }, async () => 1);
export const invoked: Promise<number> = job.invoke('count', count.call({}));
// @ts-expect-error: the child returns a number
export const mistyped: Promise<string> = job.invoke('count', count.call({}));
export async function sum(): Promise<number> {
  let total = 0;
  for await (const { result } of (await job.children('all', [count.call({})])).outcomes()) total += result ?? 0;
  return total;
}
export const plain: Promise<number> = job.invoke('plain', app.task('plain', {}, () => 1).call({}));
export const received: Promise<{ topic: 'add' | 'pay' }> = job.receive('event', ['add', 'pay']);

declare const transactions: [NodePgDatabase, Knex.Transaction, Transaction<object>, TransactionSql];
export const connections: SqlConnection[] = [...transactions, (sql, params) => Promise.resolve(sql + params.length)];

const tracking = new App({ track: true });
export const byDefault: Promise<JobHandle<number>> = tracking.task('one', {}, () => 1).enqueue({});
export const eager = capture(tracking, { eager: true });
app.queue('sync', { limit: { running: 20 }, limitPerKey: { rate: '10/m' }, ttl: 60 });
const sync = app.task('sync', { key: (args) => args.account }, (args: { account: string }) => args);
sync.onFailure(({ args }) => args.account.length);
// @ts-expect-error: the task has no such argument
app.task('typo', { key: (args) => args.acount }, (args: { account: string }) => args);
