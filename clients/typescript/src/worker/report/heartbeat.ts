// Sends the worker's heartbeat: a regular report of its queues and running jobs, which the broker lists for operators.
// A failed report never affects the work.
//
// This runs in the keeper, the worker's thread for leases and acks, so reports go on while a handler blocks the *host*,
// which is the application's thread. The host supplies the description of the queues (see ../heartbeat.ts).
import { hostname } from 'node:os';
import { describe } from '../../base/errors.js';
import { now, pause, within } from '../../base/time.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Description, GroupReport } from '../../protocol/workers.js';
import { VERSION } from '../../version.js';
import type { Context, Lease } from '../keeper/lease.js';

// The broker's limits on the queues and running jobs in one report.
const MAX_QUEUES = 100;
const MAX_JOBS = 10;
/** The share of a report's 64 KiB that the queues and their tasks may take. */
const MAX_QUEUE_BYTES = 48_000;
const MIN_INTERVAL_MS = 1000;
/** How long a report waits for the host's list of consumer groups, before it repeats the last list. A guess. */
const HOST_TIMEOUT_MS = 500;

/** Reports one worker at the interval that the broker asks for. */
export class Heartbeat {
  readonly #context: Context;
  readonly #leases: ReadonlyMap<string, Lease>;
  readonly #startedAt = new Date();
  readonly #ended = new AbortController();
  #description?: Description;
  #groups = new Map<string, GroupReport[]>();
  #loop?: Promise<void>;
  /** The time between two reports. Each response of the broker replaces this first value. */
  #intervalMs = 8000;
  /** Whether the last report has failed. Only the first failure in a row is logged. */
  #failing = false;

  constructor(context: Context, leases: ReadonlyMap<string, Lease>) {
    this.#context = context;
    this.#leases = leases;
  }

  /** Sets the worker's description, shortened to the broker's limits. The first call starts the reports. */
  describe({ queues, ...rest }: Description): void {
    // Each queue gets an equal share of the bytes, and lists the tasks that it has room for.
    const listed = queues.slice(0, MAX_QUEUES).map(({ name, tasks, ...load }, _, { length }) => {
      const size = (text: string) => Buffer.byteLength(JSON.stringify(text)) + 1; // 1 for the comma
      let room = MAX_QUEUE_BYTES / length - size(name);
      const fitting = tasks.filter((task) => (room -= size(task)) >= 0);
      return { name, ...load, tasks: fitting, moreTasks: fitting.length < tasks.length || undefined };
    });
    this.#description = { ...rest, queues: listed };
    this.#loop ??= this.#run();
  }

  /** Ends the reports with a last one, which says that the worker has stopped. */
  async close(): Promise<void> {
    this.#ended.abort();
    await this.#loop;
  }

  async #run(): Promise<void> {
    const { signal } = this.#ended;
    while (!signal.aborted) {
      const updated = this.#context.host.call('groups').then((groups) => (this.#groups = groups));
      await within(HOST_TIMEOUT_MS, updated);
      await this.#send(/* stopped */ false);
      await pause(this.#intervalMs, signal);
    }
    await this.#send(/* stopped */ true);
  }

  async #send(stopped: boolean): Promise<void> {
    const { transport, state, consumerId: id } = this.#context;
    const running = [...this.#leases.values()].flatMap((lease) =>
      // `times` has two numbers for each job, and the first is its start time.
      lease.running.map((index) => ({ lease, index, at: lease.times[2 * index]! })),
    );
    // List the longest-running jobs. Queues take turns, so that the long jobs of one do not hide those of another.
    const counts = new Map<string, number>();
    const ranked = running
      .sort((a, b) => a.at - b.at)
      .map((job) => {
        const turn = counts.get(job.lease.queue) ?? 0;
        counts.set(job.lease.queue, turn + 1);
        return { ...job, turn };
      });
    const longest = ranked.sort((a, b) => a.turn - b.turn).slice(0, MAX_JOBS);
    const queues = (this.#description?.queues ?? []).map((each) => ({
      ...each,
      running: counts.get(each.name) ?? 0,
      groups: this.#groups.get(each.name),
    }));
    const jobs = longest.map(({ lease, index, at }) => {
      const { jobId, partitionId, offset } = lease.messages[index]!;
      const run = { startedAt: new Date(at), timeoutMs: lease.timeoutOf(index) };
      return { queue: lease.queue, taskName: lease.taskOf(index), jobId, partitionId, offset, ...run };
    });
    const origin = {
      id,
      host: hostname(),
      pid: process.pid,
      library: `typescript/${VERSION}`,
      startedAt: this.#startedAt,
    };
    try {
      const { intervalMs } = await transport.request<{ intervalMs: number }>('workers', {
        body: JSON.stringify({ ...origin, ...this.#description, queues, jobs, running: running.length, stopped }),
        expect: objectWith('intervalMs'),
        // A report is repeated until the next is due. The last one gets a single attempt, so that the worker can exit.
        deadline: now() + (stopped ? 0 : this.#intervalMs),
        signal: state.closed.signal,
      });
      this.#intervalMs = Math.max(intervalMs, MIN_INTERVAL_MS);
      this.#failing = false;
    } catch (error) {
      if (!this.#failing && !stopped) state.log.warn(`cannot report this worker to the broker: ${describe(error)}`);
      this.#failing = true;
    }
  }
}
