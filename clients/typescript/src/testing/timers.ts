// Stands in for the broker's routes of timers in the test mode, where none fires by itself.
import { randomUUID } from 'node:crypto';
import { BrokerError } from '../base/errors.js';
import type { Operation } from '../protocol/schedules.js';
import { recurrenceError } from './recurrence.js';
import type { Item } from './steps.js';

const compare = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));

export const payloadOf = (timer: Operation): unknown => JSON.parse(Buffer.from(timer.payload, 'base64').toString());

export class CapturedTimers {
  readonly #timers = new Map<string, Operation>();
  readonly #enqueue: (item: Item, task: string) => Promise<unknown>;

  constructor(enqueue: (item: Item, task: string) => Promise<unknown>) {
    this.#enqueue = enqueue;
  }

  get all(): Operation[] {
    return [...this.#timers.values()];
  }

  clear(): void {
    this.#timers.clear();
  }

  async respond(target: string, body = ''): Promise<object> {
    const [path = '', query] = target.split('?');
    const [route, queue, ...rest] = path.split('/').map(decodeURIComponent);
    if (queue === undefined)
      return { results: (JSON.parse(body) as Operation[]).map((each) => ({ ok: this.#apply(each) })) };
    if (query) return { rows: this.#list(queue, new URLSearchParams(query)) };
    const timer = this.#timers.get(JSON.stringify([queue, rest.at(-1)]));
    if (route === 'schedules') await this.#run(timer);
    return { found: timer !== undefined, ...timer };
  }

  #apply(timer: Operation): boolean {
    const key = JSON.stringify([timer.queue, timer.timerKey]);
    if (timer.op === 'cancel') return this.#timers.delete(key);
    const error = recurrenceError(timer);
    if (error) throw new BrokerError(`${error} (status 400)`, 400, 'timers_bad_request');
    this.#timers.set(key, timer);
    return true;
  }

  #list(queue: string, page: URLSearchParams): Operation[] {
    return this.all
      .filter((timer) => timer.queue === queue && compare(timer.timerKey, page.get('after')!) > 0)
      .sort((a, b) => compare(a.timerKey, b.timerKey))
      .slice(0, Number(page.get('limit')));
  }

  async #run(timer?: Operation): Promise<void> {
    if (!timer) throw new BrokerError('Schedule not found (status 404)', 404, 'not_found');
    const transactionId = randomUUID();
    const payload = payloadOf(timer);
    await this.#enqueue(
      { ...timer, transactionId, jobId: timer.track ? transactionId : timer.jobId, payload },
      timer.taskName,
    );
  }
}
