// Records whether a handler or a step was *told* to stop. Such code may leave its work half done, so its return must not
// count. Code that was not told has done all its work, however late it is, and must not run again.
import { AsyncLocalStorage } from 'node:async_hooks';

/** True where a read of `job.signal` or `job.stopping` tells no handler anything, as in middleware. */
export const isBystander = new AsyncLocalStorage<boolean>();

/** What one handler, or one call of a step's function, knows. */
export class Awareness {
  #hasSeen = false;
  readonly #signals = new Set<AbortSignal>();

  /** Nothing shows whether code has used a signal, so one that it holds tells it as soon as that is aborted. */
  get isTold(): boolean {
    return this.#hasSeen || this.#signals.values().some(({ aborted }) => aborted);
  }

  tell(): void {
    this.#hasSeen = true;
  }

  hold(signal: AbortSignal): void {
    this.#signals.add(signal);
  }
}
