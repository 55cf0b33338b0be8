import { randomUUID } from 'node:crypto';
import { eq } from 'drizzle-orm';
import Fastify from 'fastify';
import pg from 'pg';
import { JobNotFoundError } from 'queen-broker';
import { db, reports, users } from './db.js';
import { app, listPrimes, welcome } from './tasks.js';

const UNIQUE_VIOLATION = '23505';

export const server = Fastify();

server.setErrorHandler((error: Error, _, reply) => {
  if (error instanceof JobNotFoundError) return reply.code(404).send({ error: 'there is no such report' });
  if (error.cause instanceof pg.DatabaseError && error.cause.code === UNIQUE_VIOLATION) {
    return reply.code(409).send({ error: 'the address is taken' });
  }
  throw error;
});

const body = (properties: object) => ({ body: { type: 'object', properties, required: Object.keys(properties) } });

server.post<{ Body: { email: string } }>(
  '/users',
  { schema: body({ email: { type: 'string', format: 'email' } }) },
  async ({ body: { email } }, reply) => {
    // If the address is taken, the insert fails and the job rolls back with it.
    await db.transaction(async (tx) => {
      await welcome.enqueue({ email }, { connection: tx });
      await tx.insert(users).values({ email });
    });
    return reply.code(201).send({ email });
  },
);

const report = body({ customer: { type: 'string', format: 'email' }, below: { type: 'integer', minimum: 1 } });
const params = { type: 'object', properties: { id: { type: 'string', format: 'uuid' } } };
type ById = { Params: { id: string } };

server.post<{ Body: { customer: string; below: number } }>('/reports', { schema: report }, async ({ body }, reply) => {
  const id = randomUUID();
  await db.transaction(async (tx) => {
    await tx.insert(reports).values({ id, status: 'queued' });
    await listPrimes.enqueue({ ...body, id }, { jobId: id, expiresInMs: 3_600_000, connection: tx });
  });
  return reply.code(202).send({ id });
});

server.get<ById>('/reports/:id', { schema: { params } }, async ({ params: { id } }, reply) => {
  const [row] = await db.select().from(reports).where(eq(reports.id, id));
  return row ?? reply.code(404).send({ error: 'there is no such report' });
});

server.get<ById>('/reports/:id/primes', { schema: { params } }, ({ params: { id } }) =>
  app.job('reports', id).result({ timeoutMs: 10_000 }),
);

server.post<ById>('/reports/:id/approval', { schema: { params } }, async ({ params: { id } }, reply) => {
  await app.job('reports', id).signal('approval');
  return reply.code(204).send();
});

server.delete<ById>('/reports/:id', { schema: { params } }, async ({ params: { id } }, reply) => {
  await app.job('reports', id).cancel();
  return reply.code(204).send();
});
