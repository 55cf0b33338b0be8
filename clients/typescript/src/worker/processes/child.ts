// The side of a child process that runs one job at a time for its supervisor.
import { setImmediate } from 'node:timers/promises';
import { Worker as Thread } from 'node:worker_threads';
import { QueenError, report } from '../../base/errors.js';
import type { Internals } from '../../client/internals.js';
import { Attempt, type JobData } from '../../jobs/attempt.js';
import type { Interruption } from '../../jobs/job.js';
import { RELEASED, type Outcome } from '../../jobs/outcome.js';
import type { Started } from '../../jobs/registry.js';
import { NO_RESPONSE, type StepLink, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import { Channel } from '../common/channel.js';
import { STOP_SIGNALS } from '../common/signals.js';
import { execute } from '../run/execution.js';
import { ChildPipe } from './child-pipe.js';

/** Holds the supervisor's process id. The parent's id would not do, because it changes when the supervisor dies. */
export const SUPERVISOR_VARIABLE = 'QUEEN_SUPERVISOR';
/** The pipe to which a child writes before it ends itself for its use of memory. */
export const MEMORY_FD = 4;

// The programs that a child starts must not inherit the variable, but every copy of the library needs its value.
const SUPERVISOR = Symbol.for('queen-broker.supervisor');
const supervisorPid = ((globalThis as { [SUPERVISOR]?: number })[SUPERVISOR] ??= Number(
  process.env[SUPERVISOR_VARIABLE],
));
delete process.env[SUPERVISOR_VARIABLE];

export interface ChildApi {
  /** A process that `isSpent` is over its memory limit or has had an uncaught error, and must not get another job. */
  run(job: JobData, group: string): Promise<{ outcome: Outcome; isSpent: boolean; traceId?: string }>;
  askToStop(reason: Interruption): void;
  interrupt(interruption: Interruption): void;
  /** Runs the stop hooks and exits. */
  stop(): Promise<void>;
}

export interface SupervisorApi {
  ready(): void;
  /** The child has received its job. If it dies from now on, that job may be the cause. */
  received(): void;
  /** Makes a request for the child's current job. */
  step(...request: StepRequest): Promise<StepResponse>;
}

/** A thread, because a handler may block the event loop while it allocates or after its supervisor has died. */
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

export function isChild(): boolean {
  return process.send !== undefined && supervisorPid > 0;
}

/** Never returns: the process exits when its supervisor says so. */
export async function serveSupervisor(app: Internals, maxMemoryMb: number): Promise<never> {
  const { registry, producer, log } = app;
  const maxBytes = maxMemoryMb * 2 ** 20;
  const env = { ...process.env, NODE_OPTIONS: '' };
  new Thread(WATCHDOG, { eval: true, workerData: { supervisor: supervisorPid, maxBytes }, execArgv: [], env });
  // A service manager may signal every process, but the supervisor decides when a job ends.
  for (const signal of STOP_SIGNALS) process.on(signal, () => undefined);
  const exit = (status: number) => process.stdout.write('', () => process.stderr.write('', () => process.exit(status)));

  let current: Attempt | undefined;
  let started: Started;
  let stopped: Promise<void> | undefined;
  let hasCrashed = false;
  const stop = async () => {
    await started.stop().catch((error: unknown) => log.error(`a stop hook has failed: ${report(error)}`));
    await producer.close();
    exit(Number(hasCrashed));
  };
  // A child delays its crash only between jobs. During a job, Node ends the process at once, so that the job fails.
  const crash = () => {
    hasCrashed = true;
    return api.stop();
  };
  const forward: StepLink = (kind, text) => {
    if (kind === 'line') pipe.addLine(text);
    else if (kind === 'value') supervisor.notify('step', kind, text);
    else {
      // A loop that logs may also report its progress, which must not lift the bound on its lines.
      if (kind !== 'progress') pipe.flush();
      return supervisor.call('step', kind, text);
    }
    return NO_RESPONSE;
  };
  const api: ChildApi = {
    async run(data, group) {
      if (hasCrashed) return { outcome: RELEASED, isSpent: true };
      supervisor.notify('received');
      // A handler may outlive its job, and must not write to the next one.
      const link: StepLink = (...request) =>
        job === current ? forward(...request) : Promise.resolve({ status: 'lost' });
      const job: Attempt = data.batch
        ? Attempt.ofBatch(data.batch.map((each) => new Attempt(each, link)))
        : new Attempt(data, link);
      current = job;
      const subscription = registry.subscriptions.find(
        (each) => each.queue === job.queue && (each.group ?? '') === group,
      );
      const handler = subscription?.handlerOf(job.task, job.payload, job.hasRetryDelay);
      if (!handler) throw new QueenError('a child process has no handler for the job; its code may have changed');
      registry.onCrash.delete(crash);
      const outcome = await new Promise<Outcome>((resolve) => execute(app, started, job, handler, resolve));
      await setImmediate(); // Node reports an unhandled rejection only after the handler's last microtask
      registry.onCrash.add(crash);
      current = undefined;
      pipe.flush();
      const isFull = maxBytes > 0 && process.memoryUsage.rss() > maxBytes;
      return { outcome, isSpent: isFull, traceId: job.traceId };
    },
    askToStop: (reason) => current?.askToStop(reason),
    interrupt: (interruption) => current?.interrupt(interruption),
    stop: () => (stopped ??= stop()),
  };
  const pipe: ChildPipe = new ChildPipe((line) => supervisor.notify('step', 'line', line));
  const supervisor = new Channel<SupervisorApi>((envelope) => pipe.post(envelope), api);
  process.on('message', (message) => supervisor.receive(message));
  try {
    registry.isInUse = true;
    started = await registry.start();
    registry.onCrash.add(crash);
    supervisor.notify('ready');
  } catch (error) {
    log.error(`a start hook has failed: ${report(error)}`);
    exit(1);
  }
  return new Promise(() => undefined);
}
