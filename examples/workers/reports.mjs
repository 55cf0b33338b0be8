// Enqueues the tracked task of reports.py, whose worker must be running.
import { App } from 'queen-broker';

const app = new App({ name: 'reports' });

const total = app.task('total', { queue: 'reports', track: true }); // another program has the handler

const job = await total.enqueue({ numbers: [10, 20] }, { priority: 5 });
console.log(await job.result({ timeoutMs: 30_000 }));

const { state } = await app.job('reports', 'nightly').status();
console.log(state);
