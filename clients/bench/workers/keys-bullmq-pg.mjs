import { createPostgresBackend } from 'bullmq';
import { prepareOn } from './keys-bullmq.mjs';

export function prepare(workload, run) {
  return prepareOn({ connectionString: workload.database, migrate: true }, workload, run, createPostgresBackend);
}
