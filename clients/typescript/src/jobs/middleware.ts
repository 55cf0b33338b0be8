import type { OutgoingJob, Receipt } from '../protocol/message.js';
import type { Job } from './job.js';

/** Runs around a step. It calls `next`, and returns its result. */
export type Middleware<Subject, Result> = (subject: Subject, next: () => Promise<Result>) => Promise<Result>;
/** The argument of `App.aroundEnqueue`. It may change the job before it calls `next`. */
export type EnqueueMiddleware = Middleware<OutgoingJob, Receipt>;
/** The argument of `App.aroundRun`. Its `next` runs the handler. */
export type RunMiddleware = Middleware<Job, unknown>;

/** Middleware that is called in the order of its registration, so the first is the outermost. */
export class Chain<Subject, Result> {
  readonly #list: Middleware<Subject, Result>[] = [];
  readonly #builtIn: () => Middleware<Subject, Result> | undefined;

  /** `builtIn` returns the library's own middleware if that is needed now. It comes first. */
  constructor(builtIn: () => Middleware<Subject, Result> | undefined) {
    this.#builtIn = builtIn;
  }

  add(middleware: Middleware<Subject, Result>): void {
    this.#list.push(middleware);
  }

  get isEmpty(): boolean {
    return this.#list.length === 0 && !this.#builtIn();
  }

  call(subject: Subject, step: (subject: Subject) => Result | Promise<Result>): Result | Promise<Result> {
    const builtIn = this.#builtIn();
    if (!builtIn && this.#list.length === 0) return step(subject);
    const list = builtIn ? [builtIn, ...this.#list] : this.#list;
    const from = async (index: number): Promise<Result> =>
      index < list.length ? list[index]!(subject, () => from(index + 1)) : step(subject);
    return from(0);
  }
}
