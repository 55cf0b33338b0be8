import pg from 'pg';
import { App } from 'queen-broker';

const app = new App();
const db = new pg.Pool({ connectionString: process.env.DATABASE_URL });
// Without a listener, node-postgres ends the process when the database closes an idle connection.
db.on('error', (error) => console.warn(`lost a database connection: ${error.message}`));
await db.query(
  'CREATE TABLE IF NOT EXISTS order_events (partition text, id text, event text, PRIMARY KEY (partition, id))',
);

app.consumer('orders', { group: 'db', batch: { size: 500, waitMs: '1s' } }, async (jobs) => {
  const columns = [jobs.map((job) => job.partition), jobs.map((job) => job.id), jobs.map((job) => job.payload.event)];
  await db.query(
    'INSERT INTO order_events SELECT * FROM unnest($1::text[], $2::text[], $3::text[]) ON CONFLICT DO NOTHING',
    columns,
  );
});

await app.work({ drain: true });
await db.end();
