// The application of incidents.test.mjs. shop.py is the same in Python.
// With queue names as arguments, it is a worker for those. Without, it enqueues the calls that it reads as lines of JSON.
import { createInterface } from 'node:readline';
import { App, PermanentError, Throttled } from 'queen-broker';

const app = new App({ name: 'shop-ts' });
app.queue('ts-sync', { limit: { running: 4 } });
app.queue('ts-quota', { limit: { rate: '10/h' } });
app.queue('ts-crm', { weights: { 'gold-*': 4 } });

/** The test decides when the service responds. */
async function callService(_, job) {
  await fetch(`${process.env.SERVICE_URL}/${job.queue}`);
}

const tasks = {
  pull: app.task('pull', { queue: 'ts-sync' }, callService),
  render: app.task('render', { queue: 'ts-pdf' }, callService),
  index: app.task('index', { queue: 'ts-search' }, callService),
  encode: app.task('encode', { queue: 'ts-video' }, callService),
  archive: app.task('archive', { queue: 'ts-nightly' }, callService),
  geocode: app.task('geocode', { queue: 'ts-quota' }, callService),
  dump: app.task('dump', { queue: 'ts-exports' }, callService),
  summary: app.task('summary', { queue: 'ts-reports' }, callService),
  digest: app.task('digest', { queue: 'ts-reports' }),
  sweep: app.task('sweep', { queue: 'ts-cleanup' }, callService),
  invoice: app.task('invoice', { queue: 'ts-mail' }, ({ n }) => {
    if (n % 3 === 0) throw new Error(`customer ${n} has no address`);
    if (n % 3 === 1) throw new Error(`the template of invoice ${n} is missing`);
    throw new Error(`the relay rejected invoice ${n}: ${'try later; '.repeat(1000)}`);
  }),
  thumbnail: app.task('thumbnail', { queue: 'ts-images' }, () => process.kill(process.pid, 'SIGKILL')),
  post: app.task('post', { queue: 'ts-social' }, () => {
    throw new Throttled(30_000, { queue: true });
  }),
  upload: app.task('upload', { queue: 'ts-crm', key: ({ customer }) => customer }, ({ customer }) => {
    if (customer === 'gold-acme') throw new Throttled(3_600_000);
  }),
  convert: app.task('convert', { queue: 'ts-docs' }, () => {
    throw new PermanentError('the file is damaged');
  }),
  order: app.workflow('order', { queue: 'ts-orders' }, async ({ n }, job) => {
    if (n % 3 === 0) await job.sleep('reminder', 86_400_000);
    await job.waitFor('payment');
  }),
  payslip: app.workflow('payslip', { queue: 'ts-payroll' }, async ({ n }, job) => {
    if (n === 7) await job.waitFor('approval');
  }),
  month: app.workflow('month', { queue: 'ts-payroll' }, async (_, job) => {
    await job.children('payslips', () => Array.from({ length: 10 }, (_each, n) => tasks.payslip.call({ n })));
  }),
};

tasks.sweep.schedule({}, { everyMs: 60_000, jobId: 'sweep' });
tasks.convert.onFailure(() => {
  throw new TypeError('the document has no status');
});

const queues = process.argv.slice(2);
if (queues.length > 0) {
  await app.work({ queues });
} else {
  for await (const line of createInterface({ input: process.stdin })) {
    const [task, calls] = JSON.parse(line);
    await Promise.all(calls.map((args) => tasks[task].enqueue(args)));
    console.log('enqueued');
  }
}
