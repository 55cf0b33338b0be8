// The program of a child process, for a worker with the option `processes`.
//
// The *supervisor* is the worker's own process, which pops and acknowledges the jobs (see supervisor.ts). A child runs
// the application again, whose call of `work` then leads to `serveSupervisor`. It runs one call of a handler at a time,
// and sends that job's steps and output through the supervisor.
import { setImmediate } from 'node:timers/promises';
import { Worker as Thread } from 'node:worker_threads';
import { QueenError, report } from '../../base/errors.js';
import { within } from '../../base/time.js';
import type { Internals } from '../../client/internals.js';
import { Attempt, type JobData } from '../../jobs/attempt.js';
import type { Interruption } from '../../jobs/job.js';
import { RELEASED, type Outcome } from '../../jobs/outcome.js';
import type { Started } from '../../jobs/registry.js';
import { NO_RESPONSE, type StepLink, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import { Channel } from '../common/channel.js';
import { STOP_SIGNALS } from '../common/signals.js';
import { execute } from '../run/execution.js';
import { ChildAttempt } from './child-attempt.js';
import { ChildPipe } from './child-pipe.js';

/**
 * The environment variable that marks a child, and holds its supervisor's process id. `process.ppid` would not do,
 * because it changes when the supervisor dies.
 */
export const SUPERVISOR_VARIABLE = 'QUEEN_SUPERVISOR';
/** The file descriptor on which a child reports that it is about to kill itself for exceeding its memory limit. */
export const MEMORY_FD = 4;

// The value moves from the environment to a global. The programs that a child starts must not inherit the variable, but
// every copy of the library in this process needs it.
const SUPERVISOR = Symbol.for('queen-broker.supervisor');
const supervisorPid = ((globalThis as { [SUPERVISOR]?: number })[SUPERVISOR] ??= Number(
  process.env[SUPERVISOR_VARIABLE],
));
delete process.env[SUPERVISOR_VARIABLE];

/** What the supervisor can ask of a child. */
export interface ChildApi {
  /**
   * Runs a job or a batch. `isSpent` means that the process is over its memory limit or has had an uncaught error, and
   * must not get another job.
   */
  run(job: JobData, group: string): Promise<{ outcome: Outcome; isSpent: boolean; traceId?: string }>;
  askToStop(reason: Interruption): void;
  interrupt(interruption: Interruption): void;
  /** Runs the stop hooks and exits. */
  stop(): Promise<void>;
}

/** What a child can ask of its supervisor. */
export interface SupervisorApi {
  /** Reports that the start hooks have run, so that the child can take a job. */
  ready(): void;
  /** Reports that the child has received its job. If it dies from now on, that job may be the cause. */
  received(): void;
  /** Makes a request for the steps, progress or output of the child's current job. */
  step(...request: StepRequest): Promise<StepResponse>;
}

/**
 * The program of a thread that kills the child's process group if the supervisor has died, or if the memory limit is
 * exceeded. It needs a thread, because a handler may block the event loop in either case. The signal 0 only tests
 * whether a process exists, and throws if not. A negative pid names a process group, which Windows lacks.
 */
const WATCHDOG = `
const { supervisor, maxBytes } = require('node:worker_threads').workerData;
const end = () => process.kill(process.platform === 'win32' ? process.pid : -process.pid, 'SIGKILL');
setInterval(() => {
  try {
    process.kill(supervisor, 0);
    if (process.ppid !== supervisor) end();
    if (!maxBytes || process.memoryUsage.rss() <= maxBytes) return;
    require('node:fs').writeSync(${MEMORY_FD}, 'full');
  } catch {}
  end();
}, 100);`;

/** Whether a supervisor has started this process. */
export function isChild(): boolean {
  return process.send !== undefined && supervisorPid > 0;
}

/** Runs the start hooks, and then the supervisor's jobs. It never returns: the process exits when it is stopped. */
export async function serveSupervisor(app: Internals, maxMemoryMb: number, graceMs: number): Promise<never> {
  const { registry, producer, log } = app;
  const maxBytes = maxMemoryMb * 2 ** 20;
  // The application's loaders and instrumentation must not be loaded in the watchdog's thread.
  const env = { ...process.env, NODE_OPTIONS: '' };
  new Thread(WATCHDOG, { eval: true, workerData: { supervisor: supervisorPid, maxBytes }, execArgv: [], env });
  // Ignore the stop signals. A service manager may signal every process, but the supervisor decides when a job ends.
  for (const signal of STOP_SIGNALS) process.on(signal, () => undefined);
  // The callback of an empty write runs when the earlier output has been written, so the exit cuts none of it off.
  const exit = (status: number) => process.stdout.write('', () => process.stderr.write('', () => process.exit(status)));

  let current: Attempt | undefined;
  let running: Promise<Outcome>;
  let started: Started;
  let stopped: Promise<void> | undefined;
  let hasCrashed = false;
  let hasCrashedInStep = false;
  const stop = async () => {
    await started.stop().catch((error: unknown) => log.error(`a stop hook has failed: ${report(error)}`));
    await producer.close();
    exit(Number(hasCrashed));
  };
  // After an uncaught error, the child stops in order, because its job and its hooks may be flushing the work of earlier
  // jobs. That job gets the grace period, and then fails. A running step may be the cause, so it is not saved.
  const crash = async () => {
    hasCrashed = true;
    hasCrashedInStep = current?.steps?.functions.isRunning ?? false;
    if (current && !(await within(graceMs, running))) current.interrupt('shutdown');
    pipe.flush();
    void api.stop();
  };
  const forward: StepLink = (kind, text) => {
    // A log line and a value of `job.write` need no response.
    if (kind === 'line') pipe.addLine(text);
    else if (kind === 'value') supervisor.notify('step', kind, text);
    else {
      // Waiting log lines must precede the request. Progress is exempt, because a loop that logs may also report
      // progress, and a flush each time would lift the bound on its lines.
      if (kind !== 'progress') pipe.flush();
      return supervisor.call('step', kind, text);
    }
    return NO_RESPONSE;
  };
  const api: ChildApi = {
    async run(data, group) {
      if (hasCrashed) return { outcome: RELEASED, isSpent: true }; // the job has not started, so it does not fail
      supervisor.notify('received');
      // A handler may outlive its job, and must not write to the next one.
      const link: StepLink = (kind, text) =>
        job !== current || (hasCrashedInStep && kind === 'write')
          ? Promise.resolve({ status: 'lost' })
          : forward(kind, text);
      const job: Attempt = data.batch
        ? Attempt.ofBatch(data.batch.map((each) => new Attempt(each, link)))
        : new ChildAttempt(data, link);
      current = job;
      const subscription = registry.subscriptions.find(
        (each) => each.queue === job.queue && (each.group ?? '') === group,
      );
      const handler = subscription?.handlerOf(job.task, job.payload, job.hasRetryDelay);
      if (!handler) throw new QueenError('a child process has no handler for the job; its code may have changed');
      running = new Promise<Outcome>((resolve) => execute(app, started, job, handler, resolve));
      const outcome = await running;
      // Node reports an unhandled rejection only after the handler's last microtask. An error that the handler has
      // thrown itself is its outcome in any case. A program that handles such errors may exit, so it gets no wait.
      if (outcome.status === 'completed' && registry.stopsOnRejection?.()) await setImmediate();
      // Without a response, the job fails when the process exits.
      if (hasCrashed && (outcome.status === 'completed' || job.interruption)) return new Promise(() => undefined);
      current = undefined;
      pipe.flush();
      const isFull = maxBytes > 0 && process.memoryUsage.rss() > maxBytes;
      return { outcome, isSpent: isFull || hasCrashed, traceId: job.traceId };
    },
    askToStop: (reason) => current?.askToStop(reason),
    interrupt: (interruption) => current?.interrupt(interruption),
    stop: () => (stopped ??= stop()),
  };
  const pipe: ChildPipe = new ChildPipe((line) => supervisor.notify('step', 'line', line));
  const supervisor = new Channel<SupervisorApi>((envelope) => pipe.post(envelope), api);
  process.on('message', (message) => supervisor.receive(message));
  try {
    registry.isInUse = true; // a schedule or queue that is declared from now on gets a warning
    started = await registry.start();
    registry.onCrash.add(crash);
    supervisor.notify('ready');
  } catch (error) {
    log.error(`a start hook has failed: ${report(error)}`);
    exit(1);
  }
  return new Promise(() => undefined);
}
