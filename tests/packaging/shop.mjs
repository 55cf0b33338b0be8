// shop.mjs FOLDER LIBRARY TENANT: the program of shop.py in JavaScript. LIBRARY has the compiled library.
import { appendFileSync, existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';

const DAY = 86_400_000;
const [folder, library, tenant] = process.argv.slice(2);
const { App, PermanentError, Throttled } = await import(`${library}/index.js`);
const { VERSION } = await import(`${library}/version.js`);

const log = (line) => line.includes('task doomed') || console.error(line);
const app = new App({ name: 'typescript', tenant, logger: { info: () => {}, warn: log, error: log } });
app.queue('typescript-limited', { limit: { running: 3 }, limitPerKey: { running: 1 } });
app.queue('typescript-rated', { limit: { rate: '1/d', burst: 2 } });
const orders = { queue: 'typescript-orders' };

const record = (...event) => appendFileSync(`${folder}/events`, `${JSON.stringify(event)}\n`);

async function hold(name) {
  do await pause(50);
  while (existsSync(`${folder}/hold ${name}`));
}

const limited = app.task('limited', { queue: 'typescript-limited', key: ({ key }) => key }, async ({ name, key }) => {
  record('start', name, key);
  await hold(name);
  record('end', name, key);
  if (key === 'throttled') throw new Throttled(DAY);
});

const rated = app.task('rated', { queue: 'typescript-rated' }, ({ name }) => record('rated', name));

const doomed = app.task('doomed', orders, ({ name }) => {
  throw new PermanentError(name);
});

const parcel = app.workflow('parcel', orders, (_, job) => job.waitFor('go'));

const order = app.workflow('order', orders, async ({ name, wait }, job) => {
  const receipt = await job.step('charge', () => {
    record('charge', name);
    return `receipt of ${name}`;
  });
  if (wait === 'signal') await job.waitFor('go');
  else if (wait === 'child') await job.children('parcels', [parcel.call({ name }, { jobId: `parcel of ${name}` })]);
  else await job.sleep('go', wait === 'sleep' ? DAY : 1000);
  await job.step('ship', () => record('ship', name, receipt));
});

async function refund({ args, state, steps }) {
  record('hook start', args.name);
  await hold(args.name);
  record('hook', args.name, state, steps.charge);
}
order.onFailure(refund, { compensates: false });
doomed.onFailure(refund);

async function execute(command, name, args) {
  const job = app.job(orders.queue, name);
  if (command === 'version') return VERSION;
  if (command === 'state') {
    const status = await job.status();
    return status.suspended ? 'suspended' : status.state;
  }
  if (command === 'signal') await job.signal('go');
  else if (command === 'cancel') await job.cancel();
  else await { limited, rated, doomed, order }[command].enqueue({ name, ...args }, { id: name });
  return null;
}

const working = app.work();
for await (const line of createInterface({ input: process.stdin })) {
  const response = await execute(...JSON.parse(line)).then(
    (result) => ({ result }),
    (error) => ({ error: String(error) }),
  );
  console.log(JSON.stringify(response));
}
await working;
