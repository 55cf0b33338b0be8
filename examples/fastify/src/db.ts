import { eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, serial, text, timestamp, uuid } from 'drizzle-orm/pg-core';
import pg from 'pg';

export const users = pgTable('users', {
  id: serial().primaryKey(),
  email: text().notNull().unique(),
  welcomedAt: timestamp('welcomed_at', { withTimezone: true }),
});

export const reports = pgTable('reports', {
  id: uuid().primaryKey(),
  status: text({ enum: ['queued', 'unapproved', 'running', 'done', 'failed', 'expired', 'cancelled'] }).notNull(),
  error: text(),
});

export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
// Without a listener, node-postgres ends the process when the database closes an idle connection.
pool.on('error', (error) => console.warn(`lost a database connection: ${error.message}`));

export const db = drizzle(pool);

export const store = {
  hasUser: async (email: string) => (await db.$count(users, eq(users.email, email))) > 0,
  async setStatus(id: string, status: typeof reports.$inferSelect.status, error: string | null = null) {
    await db.update(reports).set({ status, error }).where(eq(reports.id, id));
  },
};
