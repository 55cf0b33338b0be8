// Middleware is a function that a program wraps around every enqueue or every call of a handler. The registry has one
// `Chain` for each of the two. The producer calls the first, and the worker the second.
import type { OutgoingJob, Receipt } from '../protocol/message.js';
import type { Job } from './job.js';

/** A function that runs around an action. It calls `next` to perform the action, and returns the result. */
export type Middleware<Subject, Result> = (subject: Subject, next: () => Promise<Result>) => Promise<Result>;
/** The argument of `App.aroundEnqueue`. It may change the job before it calls `next`. */
export type EnqueueMiddleware = Middleware<OutgoingJob, Receipt>;
/** The argument of `App.aroundRun`. Its `next` runs the handler. */
export type RunMiddleware = Middleware<Job, unknown>;

/** A list of middleware. It is called in the order of registration, so the first is the outermost. */
export class Chain<Subject, Result> {
  readonly #list: Middleware<Subject, Result>[] = [];
  readonly #builtIn: () => Middleware<Subject, Result> | undefined;

  /**
   * `builtIn` returns the library's own middleware, which is the outermost, or `undefined` if none is needed. It is
   * called for each action, so tracing also works if OpenTelemetry is set up after the App.
   */
  constructor(builtIn: () => Middleware<Subject, Result> | undefined) {
    this.#builtIn = builtIn;
  }

  add(middleware: Middleware<Subject, Result>): void {
    this.#list.push(middleware);
  }

  get isEmpty(): boolean {
    return this.#list.length === 0 && !this.#builtIn();
  }

  /** Calls `action` through the middleware. Without any, it calls `action` directly and creates no promise. */
  call(subject: Subject, action: (subject: Subject) => Result | Promise<Result>): Result | Promise<Result> {
    const builtIn = this.#builtIn();
    if (!builtIn && this.#list.length === 0) return action(subject);
    const list = builtIn ? [builtIn, ...this.#list] : this.#list;
    const from = async (index: number): Promise<Result> =>
      index < list.length ? list[index]!(subject, () => from(index + 1)) : action(subject);
    return from(0);
  }
}
