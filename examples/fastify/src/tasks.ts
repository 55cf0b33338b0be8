import { eq } from 'drizzle-orm';
import { App, PermanentError } from 'queen-broker';
import { z } from 'zod';
import { db, pool, store, users } from './db.js';

export const app = new App({ name: 'shop' });

// The concurrency leaves one process for the mail. The limit of each customer holds over all workers.
app.queue('reports', { concurrency: 2, limitPerKey: { running: 1, rate: '60/m', burst: 10 } });
app.onStop(() => pool.end());

export const welcome = app.task(
  'welcome',
  { queue: 'mail', retries: 5, backoffMs: [1000, 60_000] },
  async ({ email }: { email: string }) => {
    console.log('sent a welcome to', email);
    await db.update(users).set({ welcomedAt: new Date() }).where(eq(users.email, email));
  },
);

const Report = z.object({ id: z.uuid(), customer: z.email(), below: z.number().int().positive() });

export const listPrimes = app.task(
  'list-primes',
  {
    queue: 'reports',
    aliases: ['find-primes'], // its name before the last deploy
    key: ({ customer }) => customer,
    schema: Report,
    track: true,
    retries: 1,
    timeoutMs: 60_000,
  },
  async ({ id, customer, below }, job) => {
    if (!(await store.hasUser(customer))) throw new PermanentError('there is no such customer');
    if (below > 1_000_000) {
      await job.step('ask', () => store.setStatus(id, 'unapproved'));
      await job.waitFor('approval');
    }
    await store.setStatus(id, 'running');
    const primes = primesBelow(below);
    await store.setStatus(id, 'done');
    return primes;
  },
);

// This runs however the job has failed, also if its worker is gone or it never started.
listPrimes.onFailure(({ args, cause, errorType }) => store.setStatus(args.id, cause, errorType));

/** This blocks its process for as long as it runs. */
function primesBelow(limit: number): number[] {
  const primes = [];
  for (let n = 2; n < limit; n++) {
    let divisor = 2;
    while (divisor * divisor <= n && n % divisor !== 0) divisor++;
    if (divisor * divisor > n) primes.push(n);
  }
  return primes;
}

const digest = app.task('digest', { queue: 'mail', expiresMs: 3_600_000 }, async () => {
  console.log('the shop has', await db.$count(users), 'users');
});
digest.schedule({}, { name: 'morning-digest', cron: '0 7 * * *', timezone: 'Europe/Rome' });
