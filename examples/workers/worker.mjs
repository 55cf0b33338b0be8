// Runs the tasks until SIGTERM or SIGINT, or until none is left: worker.mjs [--drain]
import { app } from './tasks.mjs';

await app.work({ drain: process.argv.includes('--drain') });
