import pg from 'pg';
import { App } from 'queen-broker';

const app = new App({ strict: true });
const db = new pg.Pool({ connectionString: process.env.DATABASE_URL });
await db.query('CREATE TABLE IF NOT EXISTS order_events (id text PRIMARY KEY, event text)');

app.consumer('orders', { group: 'db', retries: 9, batch: { size: 500, waitMs: '1s' } }, async (jobs) => {
  const columns = [jobs.map((job) => job.id), jobs.map((job) => job.payload.event)];
  await db.query(
    'INSERT INTO order_events SELECT unnest($1::text[]), unnest($2::text[]) ON CONFLICT DO NOTHING',
    columns,
  );
});

await app.work({ drain: true });
await db.end();
