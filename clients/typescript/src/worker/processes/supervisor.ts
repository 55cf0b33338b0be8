// Runs handlers in child processes, for a worker with the option `processes`.
//
// This is the *supervisor's* side, in the worker's own process, where pools use it as their `Runner`. Each child runs
// this program again, up to its call of `app.work`, and then takes one call at a time (see child.ts). A child that
// ignores an interruption is killed, and one that ends is replaced.
import { fork, type ChildProcess } from 'node:child_process';
import { describe, QueenError } from '../../base/errors.js';
import { pause, within } from '../../base/time.js';
import { INTERRUPT_MS, type Attempt } from '../../jobs/attempt.js';
import type { Handler, Interruption, Subscription } from '../../jobs/job.js';
import { failure, RELEASED } from '../../jobs/outcome.js';
import { Channel } from '../common/channel.js';
import { STOP_SIGNALS } from '../common/signals.js';
import type { WorkerState } from '../common/state.js';
import type { Done } from '../run/execution.js';
import type { Runner } from '../run/runner.js';
import { MEMORY_FD, SUPERVISOR_VARIABLE, type ChildApi, type SupervisorApi } from './child.js';

/** The pause before a child is replaced, for each failed start in a row. A guess. */
const RESTART_PAUSE_MS = 1000;
/** This many failed starts in a row fail the worker. A guess. */
const MAX_FAILED_STARTS = 10;

/** One child process, and the channel to it. */
class Child {
  readonly channel: Channel<ChildApi>;
  /** Resolves when the process has ended, with the cause as the end of a sentence, such as "exited with status 1". */
  readonly ended: Promise<string>;
  /** The job that the child has been given. */
  job?: Attempt;
  /**
   * Whether the child has ended a job, and has not yet confirmed that it has received the next. If it dies then, the
   * next job cannot be the cause, and is released without a failure.
   */
  isBetweenJobs = false;
  /** The timer that kills the child if its interrupted handler does not return. */
  killTimer?: NodeJS.Timeout;
  readonly #process: ChildProcess;

  constructor(api: SupervisorApi, maxMemoryMb?: number) {
    const child = (this.#process = fork(process.argv[1]!, process.argv.slice(2), {
      env: { ...process.env, [SUPERVISOR_VARIABLE]: `${process.pid}` },
      stdio: ['ignore', 'inherit', 'inherit', 'ipc', 'pipe'], // the last is `MEMORY_FD`
      // The child gets a process group of its own, so that the programs that a handler starts end with it.
      detached: process.platform !== 'win32',
    }));
    // A message is lost only if the child has died, which `ended` reports.
    this.channel = new Channel((envelope) => child.send(envelope, () => undefined), api);
    child.on('message', (message) => this.channel.receive(message));
    let full = false; // whether the child has reported that it exceeds its memory limit
    child.stdio[MEMORY_FD]?.on('data', () => (full = true)).on('error', () => undefined);
    child.on('exit', () => this.kill()); // ends the programs that it has left behind
    this.ended = new Promise<string>((resolve) => {
      child.on('error', (error) => resolve(`has failed: ${describe(error)}`));
      child.on('close', (status, signal) => {
        if (full) resolve(`used more than ${maxMemoryMb} MB of memory`);
        else resolve(signal ? `was killed by ${signal}` : `exited with status ${status}`);
      });
    }).then((cause) => {
      this.channel.close(`the job's process ${cause}`);
      return cause;
    });
  }

  /**
   * Whether SIGTERM or SIGINT has killed the child, which ignores them only once it has loaded the application. That is
   * probably no error of the program, but a stop whose signal has yet to reach the supervisor.
   */
  get endedByStopSignal(): boolean {
    return STOP_SIGNALS.some((each) => each === this.#process.signalCode);
  }

  /** Kills the child, with the programs that it has started. */
  kill(): void {
    try {
      process.kill(-this.#process.pid!, 'SIGKILL'); // a negative pid names the process group
    } catch {
      this.#process.kill('SIGKILL'); // the group has ended, or the system has none
    }
  }

  /** Lets the child run its stop hooks and exit, and kills it if that takes too long. */
  async stop(): Promise<void> {
    this.channel.notify('stop');
    if (!(await within(INTERRUPT_MS, this.ended))) this.kill();
    await this.ended;
  }
}

/** Keeps a fixed number of children alive, and gives each call to an idle one. */
export class Supervisor implements Runner {
  readonly kills = true;
  readonly #state: WorkerState;
  readonly #count: number;
  readonly #maxMemoryMb?: number;
  readonly #onFree: () => void;
  readonly #children = new Set<Child>();
  readonly #idle = new Set<Child>();
  /** Whether `start` has returned. Until then, one failed start fails the worker, unless a stop signal caused it. */
  #started = false;

  /** `onFree` is called when a child can take a job. */
  constructor(state: WorkerState, count: number, maxMemoryMb: number | undefined, onFree: () => void) {
    this.#state = state;
    this.#count = count;
    this.#maxMemoryMb = maxMemoryMb;
    this.#onFree = onFree;
  }

  get free(): boolean {
    return this.#idle.size > 0;
  }

  async start(): Promise<void> {
    const state = this.#state;
    for (let n = 0; n < this.#count; n++) void state.supervise(this.#keepOneChild());
    await state.until(() => state.stopped || this.#idle.size === this.#count);
    this.#started = true;
  }

  run({ group = '' }: Subscription, job: Attempt, { policy }: Handler, done: Done): void {
    const child = [...this.#idle][0]!;
    this.#idle.delete(child);
    child.job = job;
    void child.channel
      .call('run', job, group)
      .catch((error: unknown) => {
        // The child has died. Its job fails, unless it had been interrupted or had not reached the child.
        const isReleased = job.interruption || child.isBetweenJobs;
        const outcome = isReleased ? RELEASED : failure(describe(error), 'Crash', policy, job.failures);
        return { outcome, isSpent: true, traceId: undefined };
      })
      .then(({ outcome, isSpent, traceId }) => {
        job.traceId = traceId;
        clearTimeout(child.killTimer);
        child.job = child.killTimer = undefined;
        child.isBetweenJobs = true;
        // A spent child has died or used too much memory, and is replaced. Any other is offered before `done`, so that
        // other queues get their turn before this job's pool takes it again.
        if (isSpent) void child.stop();
        else this.#offer(child);
        done(outcome);
      });
  }

  askToStop(job: Attempt, reason: Interruption): void {
    job.askToStop(reason); // the child has its own copy of the job
    this.#childOf(job)?.channel.notify('askToStop', reason);
  }

  interrupt(job: Attempt, interruption: Interruption): void {
    job.interrupt(interruption);
    const child = this.#childOf(job);
    if (!child) return;
    child.channel.notify('interrupt', interruption);
    child.killTimer ??= setTimeout(() => child.kill(), INTERRUPT_MS);
  }

  async stop(): Promise<void> {
    for (const child of this.#children) if (!this.#idle.has(child)) child.kill();
    await Promise.all([...this.#children].map((child) => child.stop()));
  }

  #childOf(job: Attempt): Child | undefined {
    return [...this.#children].find((each) => each.job === job);
  }

  /** Makes a child available for the next job, unless it has ended. */
  #offer(child: Child): void {
    if (!this.#children.has(child)) return;
    this.#idle.add(child);
    this.#onFree();
    this.#state.notify();
  }

  /**
   * Starts a child, and replaces it whenever it ends, until the worker stops. Throws if children keep failing to start.
   */
  async #keepOneChild(): Promise<void> {
    const state = this.#state;
    let failedStarts = 0;
    while (!state.stopped) {
      failedStarts++; // the start counts as failed until the child is ready
      const ready = () => {
        failedStarts = 0;
        this.#offer(child);
      };
      const step: SupervisorApi['step'] = (...request) => child.job!.link(...request);
      const received = () => void (child.isBetweenJobs = false);
      const child: Child = new Child({ ready, received, step }, this.#maxMemoryMb);
      this.#children.add(child);
      const cause = await child.ended;
      this.#children.delete(child);
      this.#idle.delete(child);
      if (state.stopped) return;
      // While the worker starts, a failure probably means that the program is broken, so there is no second try.
      if (failedStarts >= (this.#started || child.endedByStopSignal ? MAX_FAILED_STARTS : 1)) {
        throw new QueenError(`a child process ${cause} before it was ready`);
      }
      state.log.warn(`a child process ${cause}; starting another`);
      await pause(failedStarts * RESTART_PAUSE_MS, state.stopping.signal);
    }
  }
}
