// shop.mjs before|after: the README's task, at the end of a workflow that catches two errors and waits over a deploy.
import { setTimeout as sleep } from 'node:timers/promises';
import { App, PermanentError } from 'queen-broker';

class CardDeclined extends Error {}

const app = new App();
const queue = process.env.QUEUE;
const welcome = app.task('welcome', { queue }, ({ to }) => console.log('sent to', to));

const order = app.workflow('order', { queue, errors: { CardDeclined }, retries: 0 }, async (_, job) => {
  for (const [name, Class] of Object.entries({ card: CardDeclined, voucher: PermanentError })) {
    try {
      await job.step(name, () => Promise.reject(new Class('no funds')));
    } catch (error) {
      if (!(error instanceof Class)) throw error;
    }
  }
  await job.step('wallet', () => console.log('paid'));
  await job.waitFor('packed');
  await job.invoke('mail', welcome.call({ to: 'ada' }));
});

console.log('class', CardDeclined.name);
app.start();
if (process.argv[2] === 'before') {
  const job = await order.enqueue({}, { jobId: 'a' });
  while (!(await job.status()).suspended) await sleep(20);
} else {
  await app.job(queue, 'a').signal('packed', true);
  await app.job(queue, 'a').result();
}
await app.close();
