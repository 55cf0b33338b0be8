import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';

/** Sets up and inspects a broker without the console. */
export class Api {
  constructor(broker) {
    this.broker = broker;
  }

  async request(method, path, body) {
    const response = await fetch(`${this.broker.url}/api/v1/${path}`, { method, body: JSON.stringify(body) });
    const text = await response.text();
    return { status: response.status, body: text && JSON.parse(text) };
  }

  async call(method, path, body) {
    const response = await this.request(method, path, body);
    assert.ok(response.status < 300, `${method} ${path}: ${JSON.stringify(response)}`);
    return response.body;
  }

  get = (path) => this.call('GET', path);
  post = (path, body) => this.call('POST', path, body);
  push = (queue, payloads, fields) =>
    this.post('push', { items: payloads.map((payload) => ({ queue, payload, ...fields })) });
  totals = async (queue) => (await this.get(`resources/queues/${encodeURIComponent(queue)}`)).totals;

  /** Pops from one partition, acknowledges every message with `status`, and returns the messages. */
  async consume(queue, { partition = 'Default', consumerGroup = 'g', batch = 1000, status, error } = {}) {
    const route = path('pop', 'queue', queue, 'partition', partition);
    const { messages = [] } = await this.get(`${route}?${new URLSearchParams({ consumerGroup, batch })}`);
    const acknowledgments = messages.map(({ transactionId, partitionId, leaseId }) => ({
      transactionId,
      partitionId,
      leaseId,
      status,
      error,
    }));
    if (messages.length > 0) await this.post('ack/batch', { consumerGroup, acknowledgments });
    return messages;
  }

  unordered = (queue, options) => this.post('configure', { queue, options: { ordering: 'none', ...options } });
  job = (queue, jobId) => this.get(path('jobs', queue, jobId));

  /** Waits for messages, in queue mode unless a group is given. */
  async pop(queue, params) {
    const search = new URLSearchParams({ batch: 100, wait: true, ...params });
    return (await this.get(`${path('pop', 'queue', queue)}?${search}`)).messages;
  }

  /** Pops, and acknowledges each message with the fields that `outcome` returns for its payload. */
  async work(queue, outcome, params = {}) {
    const messages = await this.pop(queue, params);
    const acknowledgments = messages.map(({ transactionId, partitionId, leaseId, data }) => ({
      transactionId,
      partitionId,
      leaseId,
      ...outcome(data),
    }));
    await this.post('ack/batch', { consumerGroup: params.consumerGroup, acknowledgments });
    return messages;
  }

  /** Pushes jobs of the form { jobId, taskName, ack }, and acknowledges each with its `ack`. */
  async run(queue, jobs) {
    const items = jobs.map((job) => ({ queue, jobId: job.jobId, taskName: job.jobId && job.taskName, payload: job }));
    await this.post('push', { items });
    for (let left = jobs.length; left > 0;) {
      left -= (await this.work(queue, ({ taskName, ack }) => ({ taskName, ...ack }), { batch: left })).length;
    }
  }

  /** Completes every message that is due, and returns their payloads. */
  async drain(queue) {
    const found = [];
    for (;;) {
      const { messages = [] } = await this.get(`${path('pop', 'queue', queue)}?batch=1000&autoAck=true`);
      if (messages.length === 0) return found;
      found.push(...payloads(messages));
    }
  }

  /** Sends the report of a worker that knows `tasks`. */
  report = (id, queue, tasks, fields) =>
    this.post('workers', {
      id,
      app: 'shop',
      host: id,
      pid: 4242,
      library: 'python/0.2.0',
      startedAt: new Date().toISOString(),
      slots: 4,
      running: 0,
      queues: [{ name: queue, tasks }],
      jobs: [],
      ...fields,
    });

  /** Sends step operations for a message that the caller holds, and returns the last result. */
  async steps({ partitionId, offset, leaseId }, ...writes) {
    let results;
    for (const write of writes) {
      ({ results } = await this.post('steps', { items: [{ partitionId, offset, leaseId, ...write }] }));
      assert.match(results[0].status, /^(saved|suspended)$/, JSON.stringify(results));
    }
    return results[0];
  }

  /** Starts the children of a held job, and suspends it until they have finished. */
  async fanOut(parent, name, items) {
    const { partitionId, offset, leaseId } = parent;
    const list = { name, list: randomUUID(), first: 0, last: true, items };
    await this.post('steps/children', { partitionId, offset, leaseId, ...list });
    await this.steps(parent, { op: 'await', waits: [{ name, join: true }], suspend: true });
  }

  ack = ({ transactionId, partitionId, leaseId }, outcome) =>
    this.post('ack/batch', { acknowledgments: [{ transactionId, partitionId, leaseId, ...outcome }] });

  /** Sets the database's clock to the real time plus `seconds`. */
  shiftClock = (seconds) =>
    this.sql(`create or replace function queen._clock() returns timestamptz language sql volatile parallel safe
              as $$ select clock_timestamp() + interval '${seconds} seconds' $$`);

  sql(statement) {
    return execFileSync('psql', ['-XAtqc', statement, this.broker.database], { encoding: 'utf8' });
  }
}

/** A name that breaks HTML, URLs and paths unless it is escaped. */
export const MARKUP = '<img src=x onerror=alert(1)>"/?#&%é';

export const HOUR_MS = 3_600_000;

export const path = (...segments) => segments.map(encodeURIComponent).join('/');
export const range = (length) => [...Array(length).keys()];
export const payloads = (messages) => messages.map(({ data }) => data);

/** The step operation that suspends a job until it gets the signal of this name. */
export const waitFor = (name) => ({
  op: 'await',
  waits: [{ name, signals: [name], timeoutMs: HOUR_MS }],
  suspend: true,
});
