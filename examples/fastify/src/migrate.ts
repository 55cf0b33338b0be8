import { pool } from './db.js';

await pool.query(`
  CREATE TABLE IF NOT EXISTS users (id serial PRIMARY KEY, email text NOT NULL UNIQUE, welcomed_at timestamptz);
  CREATE TABLE IF NOT EXISTS reports (id uuid PRIMARY KEY, status text NOT NULL, error text)`);
await pool.end();
