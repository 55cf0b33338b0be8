// The tasks of an application. worker.mjs runs them.
import { App } from 'queen-broker';

export const app = new App({ name: 'shop' }); // connects to QUEEN_URL, or else to the local broker

export const welcome = app.task('welcome', { queue: 'accounts' }, async ({ to }) => {
  console.log('sent to', to);
});
