// Another tenant, on a broker without tenancy.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { it } from 'node:test';
import { createApp } from './support.mjs';

export default function () {
  it('rejects a job in a transaction if the broker does not accept its tenant', async (t) => {
    const pushed = createApp(t, { tenant: randomUUID() }).push('queue', 1, { connection: async () => [] });
    await assert.rejects(pushed, /its requests act as tenant/);
  });
}
