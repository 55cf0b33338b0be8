// held.mjs [work]: the README's task in JavaScript, which a test can hold at several places.
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { App } from 'queen-broker';

async function reach(place) {
  console.log(`at ${place}`);
  while (existsSync(`hold-${place}`)) await sleep(20);
}

export const app = new App({ logger: console });

app.task('welcome', { queue: process.env.QUEUE }, async ({ to }) => {
  await reach('job');
  console.log('sent to', to);
});
app.onStart(() => reach('start'));
app.onStop(() => reach('stop'));

const close = app.close.bind(app);
app.close = () => reach('exit').then(close);

if (process.send) await reach('child');
if (process.argv[2] === 'work') {
  await app.work({ graceMs: 600_000 });
  process.kill(process.pid, 'SIGTERM'); // a copy that arrives after the worker has ended
  await reach('end');
}
