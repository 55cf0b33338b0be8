// Ends a handler's waits for other jobs when its own job is cancelled, because those jobs may need its slot.
import { AsyncLocalStorage } from 'node:async_hooks';
import { setMaxListeners } from 'node:events';
import { Interrupted } from './job.js';

/** Before Node 24, it slows every `await` of the process, so only tracked jobs use it. No other can be cancelled. */
const current = new AsyncLocalStorage<Cancellation>();

export class Cancellation {
  #controller?: AbortController;

  /** The signal of the job whose handler calls this, if that job is tracked. */
  static signal(): AbortSignal | undefined {
    const cancellation = current.getStore();
    return cancellation && cancellation.#opened().signal;
  }

  run(handler: () => void): void {
    current.run(this, handler);
  }

  cancel(): void {
    this.#opened().abort(new Interrupted('cancelled'));
  }

  #opened(): AbortController {
    if (!this.#controller) setMaxListeners(0, (this.#controller = new AbortController()).signal);
    return this.#controller;
  }
}
