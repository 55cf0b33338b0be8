// Runs handlers in child processes. A child runs this program again, up to its call of `app.work`.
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

// These are guesses.
const RESTART_PAUSE_MS = 1000;
const MAX_FAILED_STARTS = 10;

class Child {
  readonly channel: Channel<ChildApi>;
  /** Resolves with the cause, as a sentence's predicate. */
  readonly ended: Promise<string>;
  job?: Attempt;
  /** Whether it has ended a job, and has not received the next. */
  isBetweenJobs = false;
  killTimer?: NodeJS.Timeout;
  readonly #process: ChildProcess;

  constructor(api: SupervisorApi, maxMemoryMb?: number) {
    const child = (this.#process = fork(process.argv[1]!, process.argv.slice(2), {
      env: { ...process.env, [SUPERVISOR_VARIABLE]: `${process.pid}` },
      stdio: ['ignore', 'inherit', 'inherit', 'ipc', 'pipe'],
      // A process group of its own, so that the programs that a handler starts end with it.
      detached: process.platform !== 'win32',
    }));
    // A message is lost only if the child has died, which `ended` reports.
    this.channel = new Channel((envelope) => child.send(envelope, () => undefined), api);
    child.on('message', (message) => this.channel.receive(message));
    let full = false;
    child.stdio[MEMORY_FD]?.on('data', () => (full = true)).on('error', () => undefined);
    child.on('exit', () => this.kill());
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

  /** A child ignores these signals only after it has loaded the application. The supervisor may get its own later. */
  get endedByStopSignal(): boolean {
    return STOP_SIGNALS.some((each) => each === this.#process.signalCode);
  }

  kill(): void {
    try {
      process.kill(-this.#process.pid!, 'SIGKILL');
    } catch {
      this.#process.kill('SIGKILL'); // the group has ended, or the system has none
    }
  }

  async stop(): Promise<void> {
    this.channel.notify('stop');
    if (!(await within(INTERRUPT_MS, this.ended))) this.kill();
    await this.ended;
  }
}

export class Supervisor implements Runner {
  readonly kills = true;
  readonly #state: WorkerState;
  readonly #count: number;
  readonly #maxMemoryMb?: number;
  readonly #onFree: () => void;
  readonly #children = new Set<Child>();
  readonly #idle = new Set<Child>();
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
        const isReleased = job.interruption || child.isBetweenJobs;
        const outcome = isReleased ? RELEASED : failure(describe(error), 'Crash', policy, job.failures);
        return { outcome, isSpent: true, traceId: undefined };
      })
      .then(({ outcome, isSpent, traceId }) => {
        job.traceId = traceId;
        clearTimeout(child.killTimer);
        child.job = child.killTimer = undefined;
        child.isBetweenJobs = true;
        // The other queues get their turn before this job's pool takes the child again.
        if (isSpent) void child.stop();
        else this.#offer(child);
        done(outcome);
      });
  }

  askToStop(job: Attempt, reason: Interruption): void {
    job.askToStop(reason);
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

  #offer(child: Child): void {
    if (!this.#children.has(child)) return;
    this.#idle.add(child);
    this.#onFree();
    this.#state.notify();
  }

  async #keepOneChild(): Promise<void> {
    const state = this.#state;
    let failedStarts = 0;
    while (!state.stopped) {
      failedStarts++;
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
      if (failedStarts >= (this.#started || child.endedByStopSignal ? MAX_FAILED_STARTS : 1)) {
        throw new QueenError(`a child process ${cause} before it was ready`);
      }
      state.log.warn(`a child process ${cause}; starting another`);
      await pause(failedStarts * RESTART_PAUSE_MS, state.stopping.signal);
    }
  }
}
