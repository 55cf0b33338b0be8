// Stores a user and enqueues a task in one transaction: register.mjs DATABASE_URL ADDRESS
import pg from 'pg';
import { welcome } from './tasks.mjs';

const [url, to] = process.argv.slice(2);
const db = new pg.Client(url);
await db.connect();
try {
  await db.query('BEGIN');
  await welcome.enqueue({ to }, { connection: db });
  await db.query('INSERT INTO users (email) VALUES ($1)', [to]);
  await db.query('COMMIT');
} finally {
  await db.end(); // rolls back after an error
}
