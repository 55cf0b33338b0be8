// Ends a handler's waits for other jobs when its own job is cancelled, because those jobs may need its slot.
import { AsyncLocalStorage } from 'node:async_hooks';
import { setMaxListeners } from 'node:events';
import { Interrupted, type Handler } from './job.js';

/** How many jobs of each handler get a context, in case it waits for a result. A guess. */
const FIRST_JOBS = 100;

/** Before Node 24, it slows every `await` while it is enabled, which cost a trivial job a third more CPU time. */
const current = new AsyncLocalStorage<Cancellation>();
const started = new WeakMap<Handler, number>();
let running = 0;
let hasWaited = false;

export class Cancellation {
  #controller?: AbortController;

  /** For a wait that begins: the signal of the job whose handler waits, if that job has a context. */
  static signal(): AbortSignal | undefined {
    hasWaited = true;
    const cancellation = current.getStore();
    return cancellation && cancellation.#opened().signal;
  }

  /** Whether the next tracked job of a handler needs a context. All do once the process has waited for a result. */
  static isNeeded(handler: Handler): boolean {
    const count = started.get(handler) ?? 0;
    if (count < FIRST_JOBS) started.set(handler, count + 1);
    return hasWaited || count < FIRST_JOBS;
  }

  /** Calls a handler in this context. Call `end` when it has ended. */
  run(call: () => void): void {
    running++;
    current.run(this, call);
  }

  end(): void {
    if (--running === 0 && !hasWaited) current.disable();
  }

  cancel(): void {
    this.#opened().abort(new Interrupted('cancelled'));
  }

  #opened(): AbortController {
    if (!this.#controller) setMaxListeners(0, (this.#controller = new AbortController()).signal);
    return this.#controller;
  }
}
