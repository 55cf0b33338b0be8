// Finds the tasks of other programs for which no worker has a failure hook.
//
// A *notice* is the message with which the broker reports a failed job to the hooks. The notice of an unknown task
// normally waits, because a newer worker may have a hook for it. For the tasks found here that wait is pointless, so
// admission lets the App's own hooks run at once. The fetcher of the notices updates the list, in the application's
// thread.
import { describe } from '../../base/errors.js';
import { now } from '../../base/time.js';
import type { Subscription } from '../../jobs/job.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Transport } from '../../protocol/http/transport.js';
import { listWorkers } from '../../protocol/workers.js';
import type { Sequence } from '../common/delivery.js';
import type { WorkerState } from '../common/state.js';

/** How long the list stays valid. A notice is postponed for longer, so it gets a newer list when it returns. */
const MAX_AGE_MS = 4000;

/** An entry in the broker's list of workers. */
interface Report {
  readonly id: string;
  readonly state: string;
  readonly queues: readonly { readonly tasks: readonly string[]; readonly moreTasks: boolean }[];
}

/**
 * Keeps the names of the tasks that a live worker runs, and that no reader of the notices knows. A reader counts for as
 * long as the broker lists it, because one that has stopped may be restarting.
 */
export class HooklessTasks {
  readonly #transport: Transport;
  readonly #state: WorkerState;
  readonly #subscription: Subscription;
  #names: ReadonlySet<string> = new Set();
  #readAt = -Infinity;

  constructor(transport: Transport, state: WorkerState, subscription: Subscription) {
    this.#transport = transport;
    this.#state = state;
    this.#subscription = subscription;
  }

  get names(): ReadonlySet<string> {
    return this.#names;
  }

  /** Reads the list again if it is out of date, and one of these notices would otherwise have to wait. */
  async updateFor(sequences: readonly Sequence[]): Promise<void> {
    const subscription = this.#subscription;
    const { queue, noticesOf, hasAppHooks } = subscription;
    // In a subscription of failure hooks, `queue` has the notices, and `noticesOf` names the queue of the failed jobs.
    const runsAppHooks = noticesOf !== undefined && hasAppHooks;
    if (!runsAppHooks || now() < this.#readAt + MAX_AGE_MS) return;
    if (!sequences.flat().some(({ message }) => subscription.lacksTaskOf?.(message.data))) return;
    this.#names = new Set(); // if the requests fail, every notice of an unknown task waits
    try {
      // List the readers of the notices last. A worker that starts between the two requests could otherwise seem to run
      // its tasks without reading their notices.
      this.#names = hookless(await this.#list(noticesOf), await this.#list(queue));
    } catch (error) {
      const failure = `cannot list the workers of queue ${noticesOf}, so the failure notices of their tasks wait`;
      if (!this.#state.stopped) this.#state.log.warn(`${failure}: ${describe(error)}`);
    }
    this.#readAt = now();
  }

  #list(queue: string): Promise<Report[]> {
    const request = { expect: objectWith('workers'), signal: this.#state.stopping.signal };
    // With this deadline, a request is not resent, so an outage does not hold the notices up.
    return listWorkers(queue, (path) => this.#transport.request(path, { ...request, deadline: now() }));
  }
}

/** Returns the tasks of the live `runners` of a queue that none of the `readers` of its notices knows. */
function hookless(runners: readonly Report[], readers: readonly Report[]): Set<string> {
  const readerIds = new Set(readers.map(({ id }) => id));
  const live = runners.filter(({ state }) => state === 'live');
  // A reader knows the tasks that it runs, which it lists with their queue, and those for which it has only hooks,
  // which it lists with the queue of notices.
  const ofReaders = [...runners, ...readers].filter(({ id }) => readerIds.has(id)).flatMap(({ queues }) => queues);
  // A reader may have a hook for any task if its list is cut off.
  if (ofReaders.some(({ moreTasks }) => moreTasks)) return new Set();
  const known = new Set(ofReaders.flatMap(({ tasks }) => tasks));
  const all = live.flatMap(({ queues }) => queues).flatMap(({ tasks }) => tasks);
  return new Set(all.filter((task) => !known.has(task)));
}
