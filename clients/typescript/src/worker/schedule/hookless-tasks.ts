// Finds the tasks of other programs whose failure notices only this App's hooks will handle.
import { describe } from '../../base/errors.js';
import { now } from '../../base/time.js';
import type { Subscription } from '../../jobs/job.js';
import { reportsHooks } from '../../protocol/compat.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Transport } from '../../protocol/http/transport.js';
import { listWorkers } from '../../protocol/workers.js';
import type { Sequence } from '../common/delivery.js';
import type { WorkerState } from '../common/state.js';

/** Less than a notice is postponed for. */
const MAX_AGE_MS = 4000;

interface Report {
  readonly id: string;
  readonly state: string;
  readonly library?: string | null;
  readonly queues: readonly { readonly tasks: readonly string[]; readonly moreTasks: boolean }[];
}

/**
 * The tasks that a live worker runs, and that no reader of the notices knows.
 * A reader counts while the broker lists it, because one that has stopped may be restarting.
 * The notice of any other unknown task waits, because a newer worker may have a hook for it.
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

  /** Lists the workers if the App's hooks would otherwise wait with one of these notices. */
  async updateFor(sequences: readonly Sequence[]): Promise<void> {
    const subscription = this.#subscription;
    const { queue, noticesOf, hasAppHooks } = subscription;
    const runsAppHooks = noticesOf !== undefined && hasAppHooks;
    if (!runsAppHooks || now() < this.#readAt + MAX_AGE_MS) return;
    if (!sequences.flat().some(({ message }) => subscription.lacksTaskOf?.(message.data))) return;
    this.#names = new Set();
    try {
      // In this order, a worker that has just started cannot be only in the first list.
      this.#names = hookless(await this.#list(noticesOf), await this.#list(queue));
    } catch (error) {
      const failure = `cannot list the workers of queue ${noticesOf}, so the failure notices of their tasks wait`;
      if (!this.#state.stopped) this.#state.log.warn(`${failure}: ${describe(error)}`);
    }
    this.#readAt = now();
  }

  #list(queue: string): Promise<Report[]> {
    const request = { expect: objectWith('workers'), signal: this.#state.stopping.signal };
    return listWorkers(queue, (path) => this.#transport.request(path, { ...request, deadline: now() }));
  }
}

function hookless(runners: readonly Report[], readers: readonly Report[]): Set<string> {
  const readerIds = new Set(readers.map(({ id }) => id));
  const live = runners.filter(({ state }) => state === 'live');
  const ofReaders = [...runners, ...readers].filter(({ id }) => readerIds.has(id)).flatMap(({ queues }) => queues);
  const mayKnowAny =
    ofReaders.some(({ moreTasks }) => moreTasks) || readers.some((each) => !reportsHooks(each.library));
  if (mayKnowAny) return new Set();
  const known = new Set(ofReaders.flatMap(({ tasks }) => tasks));
  const all = live.flatMap(({ queues }) => queues).flatMap(({ tasks }) => tasks);
  return new Set(all.filter((task) => !known.has(task)));
}
