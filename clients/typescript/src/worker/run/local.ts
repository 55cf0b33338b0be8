// The runner of a worker without child processes. It calls the handlers in the application's own thread, so it can ask
// a handler to stop, but cannot end one that ignores that.
import { within } from '../../base/time.js';
import type { Internals } from '../../client/internals.js';
import { INTERRUPT_MS } from '../../jobs/attempt.js';
import type { Started } from '../../jobs/registry.js';
import { execute } from './execution.js';
import { reportExits } from './exits.js';
import type { Runner } from './runner.js';

/** Runs handlers in the worker's own event loop. */
export function localRunner(app: Internals): Runner {
  let starting: Promise<void> | undefined;
  let started: Started | undefined;
  reportExits();
  return {
    free: true, // the event loop can always take another call
    kills: false,
    start: () => (starting = app.registry.start().then((result) => void (started = result))),
    run: (_, job, handler, done) => execute(app, started!, job, handler, done),
    askToStop: (job, reason) => job.askToStop(reason),
    interrupt: (job, interruption) => job.interrupt(interruption),
    async stop() {
      // Wait for the start hooks first, because one may still be opening what a stop hook closes.
      await within(INTERRUPT_MS, Promise.allSettled([starting]));
      await started?.stop();
    },
  };
}
