import type { Message } from './message.js';

/** A node-postgres client that is connected to the broker's database. */
export interface SqlConnection {
  query(text: string, values: string[]): Promise<unknown>;
}

/** Stages a message in the connection's transaction. A broker relays it after the commit. */
export async function stage(connection: SqlConnection, message: Message, tenant?: string): Promise<void> {
  const items = `[${message.json}]`;
  await (tenant
    ? connection.query('SELECT queen.enqueue_for_tenant($1::uuid, $2::jsonb)', [tenant, items])
    : connection.query('SELECT queen.enqueue_batch($1::jsonb)', [items]));
}
