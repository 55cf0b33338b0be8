import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { toTime, type Duration } from '../base/durations.js';
import { EncryptionError, hasStatus, QueenError } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import type { Checked } from '../base/options.js';
import { now } from '../base/time.js';
import { requireStep } from '../jobs/current-job.js';
import type { Registry } from '../jobs/registry.js';
import { ignoreUnknownJob } from '../protocol/http/response.js';
import { objectWith } from '../protocol/http/shapes.js';
import { MAX_CONNECTIONS, type Request, type RequestOptions, type Transport } from '../protocol/http/transport.js';
import {
  checkLimits,
  encode,
  jobPath,
  ONCE,
  toName,
  type Message,
  type OutgoingJob,
  type PushOptions,
  type Receipt,
} from '../protocol/message.js';
import type { OutputSource } from '../protocol/output.js';
import { Queues } from '../protocol/queues.js';
import { checkTransactional, stage, toFunction, type SqlConnection } from '../protocol/sql.js';
import type { JobAction, JobPost, JobReport, JobRequest } from '../protocol/status.js';
import { LISTING_PATH, MAX_WAIT_MS, type ChildRow, type StepResponse } from '../protocol/steps.js';
import { Tenant } from '../protocol/tenant.js';
import { findMoved, type WantedJob } from './moved-jobs.js';
import { Outbox } from './outbox.js';
import { OutputReader } from './output.js';
import { QueueChecks } from './queue-checks.js';
import type { QueueBackend } from './queue-state.js';
import { SendBuffer } from './send-buffer.js';

/** How long a request waits for a job while others wait for its connection. A guess. */
const CROWDED_WAIT_MS = 250;

export interface ProducerOptions {
  /** How long a push, or a request about a job, is retried before it fails with an `UnavailableError`. The default is 30 s. */
  pushTimeoutMs?: Duration;
  /** The size of the unconfirmed messages above which a push waits for room. The default is 64 MiB. */
  maxBufferBytes?: number;
}

/** Takes the place of the brokers in the test mode. */
export interface Interceptor {
  readonly output: OutputSource;
  store(message: Message, job: OutgoingJob): Receipt | Promise<Receipt>;
  queue(name: string): QueueBackend;
  timers(path: string, body?: string): Promise<unknown>;
  steps(queue: string, jobId: string, uid?: string): StepResponse | undefined;
  children(uid: string, name: string): ChildRow[];
  job(queue: string, jobId: string, action: JobAction, options: JobRequest): Promise<JobReport | undefined>;
  post(queue: string, jobId: string, post: JobPost): Promise<boolean | undefined>;
}

/** An encoded job. `queue` changes if it is the duplicate of a job in a queue that its task has left. */
export interface Place {
  queue: string;
  readonly job: OutgoingJob;
  readonly message: Message;
}

/** Sends messages. Each queue has its own outbox, because a full queue makes the broker reject a whole request. */
export class Producer {
  interceptor?: Interceptor;
  readonly queues: Queues;
  readonly #registry: Registry;
  readonly log: Logger;
  readonly #timeoutMs: number;
  readonly #buffer: SendBuffer;
  readonly #tenant: Tenant;
  readonly #outboxes = new Map<string, Outbox>();
  /** The end of the latest message to each job. */
  readonly #turns = new Map<string, Promise<void>>();
  readonly #checks: QueueChecks;
  readonly #closed = new AbortController();
  readonly #output: OutputReader;
  #waits = 0;

  constructor(
    readonly transport: Transport,
    registry: Registry,
    options: Checked<ProducerOptions>,
    log: Logger,
  ) {
    this.queues = new Queues(transport, log);
    this.#checks = new QueueChecks(this.queues, registry, log);
    this.#registry = registry;
    this.log = log;
    this.#timeoutMs = options.pushTimeoutMs ?? 30_000;
    this.#buffer = new SendBuffer(options.maxBufferBytes ?? 64 * 2 ** 20);
    this.#tenant = new Tenant(transport);
    this.#output = new OutputReader(transport, () => this.requestOptions());
    setMaxListeners(0, this.closed); // every request about a job listens
  }

  /** Aborted by `close`. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  get output(): OutputSource {
    return this.interceptor?.output ?? this.#output;
  }

  /** The options for a request about a job. */
  requestOptions(): { deadline: number; signal: AbortSignal } {
    return { deadline: now() + this.#timeoutMs, signal: this.closed };
  }

  /** Every request about a job or a queue passes here. */
  async request<Body>(path: string, request: Request): Promise<Body> {
    if (this.interceptor) throw new QueenError('this call needs a broker, which the test mode does not use');
    return this.transport.request(path, request);
  }

  /** For a task's job, `names` has the name of the task, followed by its aliases. */
  async push(
    queue: string,
    payload: unknown,
    options: Checked<PushOptions>,
    names?: readonly string[],
    track = false,
    onEncoded?: (place: Place) => void,
  ): Promise<Receipt> {
    const rejection = requireStep('enqueue');
    if (rejection) return rejection;
    const namesJob = options.jobId !== undefined || (track && options.id !== undefined);
    const job = toOutgoing(queue, payload, options, names?.[0]);
    const pushed = this.#registry.aroundEnqueue.call(job, () => {
      const message = encode(job, track, names);
      checkLimits(job.queue, job.options);
      const place: Place = { queue, job, message };
      onEncoded?.(place);
      this.#registry.isInUse ||= !this.interceptor;
      const mayHaveMoved = names && this.#registry.moves.length > 0 && (namesJob || message.hasChosenJobId);
      return mayHaveMoved ? this.#storeUnlessMoved(place) : this.#store(message, job);
    });
    return Number(job.options.at) > Date.now() + MAX_WAIT_MS ? Promise.resolve(pushed).catch(explainHorizon) : pushed;
  }

  /** See `findMoved`. */
  async formerQueue(wanted: WantedJob): Promise<string | undefined> {
    return this.interceptor ? undefined : findMoved(this, this.#registry, wanted);
  }

  /** Calls `send` once the earlier calls for the same job have ended, so that its messages keep their order. */
  inTurn<Result>(queue: string, jobId: string, send: () => Promise<Result>): Promise<Result> {
    if (this.interceptor) return send(); // it may run the job, which may send to itself
    const key = `${queue}\n${jobId}`;
    const sent = this.#turns.get(key)?.then(send) ?? send();
    const end = () => void (this.#turns.get(key) === ended && this.#turns.delete(key));
    const ended: Promise<void> = sent.then(end, end);
    this.#turns.set(key, ended);
    return sent;
  }

  /** Sends a request about timers. */
  async timers<Body>(path: string, field: string, body?: object): Promise<Body> {
    const text = body && JSON.stringify(body);
    if (this.interceptor) return (await this.interceptor.timers(path, text)) as Body;
    return this.request(path, { ...this.requestOptions(), body: text, expect: objectWith(field) });
  }

  /** The broker would create a missing queue without the options of its tasks. */
  async prepareQueue(queue: string, isEncrypted?: () => Promise<boolean>): Promise<void> {
    if (this.interceptor || this.#checks.isReady(queue)) return;
    await this.createQueue(queue, this.requestOptions(), await isEncrypted?.());
  }

  /** For a child of `task`, or an emitted message. The middleware ends when it is encoded, before it is sent. */
  async prepare(
    queue: string,
    payload: unknown,
    options: Checked<PushOptions>,
    task?: string,
    isEncrypted?: () => Promise<boolean>,
  ): Promise<Message> {
    const job = toOutgoing(queue, payload, options, task);
    let message: Message | undefined;
    await this.#registry.aroundEnqueue.call(job, () => {
      const { id, jobId } = (message = encode(job, task !== undefined));
      return { id, jobId, duplicate: false };
    });
    if (!message) throw new QueenError(`middleware has not passed ${task ? 'a child' : 'an emitted message'} on`);
    await this.prepareQueue(queue, isEncrypted);
    if (task === undefined || (!message.hasChosenJobId && options.id === undefined)) return message;
    const wanted = { queue, jobId: message.jobId!, task, isOnce: message.id.startsWith(ONCE) };
    return { ...message, formerQueue: await this.formerQueue(wanted) };
  }

  /** For a message that is sent with an ack. `source` is its job's queue, if that is encrypted. */
  async prepareEmitted(
    queue: string,
    payload: unknown,
    options: Checked<PushOptions>,
    source?: string,
  ): Promise<Message> {
    const message = await this.prepare(queue, payload, options);
    if (message.hasChosenJobId) await this.checkJobId(queue);
    if (source !== undefined) await this.checkTarget(source, queue, 'emits to');
    return message;
  }

  /** Throws if `target` lacks the encryption of `source`. */
  async checkTarget(source: string, target: string, relation: string): Promise<void> {
    if (!this.interceptor) await this.#checks.checkTarget(source, target, relation, this.requestOptions());
  }

  /** For a message that does not pass an outbox. Its queue must have been prepared. */
  async checkJobId(queue: string): Promise<void> {
    const error = this.interceptor ? undefined : await this.#checks.jobIdError(queue);
    if (error) throw error;
  }

  /** Lists the records of a job, unless it is forgotten. `uid` names it also after its id has been used again. */
  async steps(queue: string, jobId: string, uid?: string): Promise<StepResponse | undefined> {
    if (this.interceptor) return this.interceptor.steps(queue, jobId, uid);
    const path = `${jobPath(queue, jobId)}${LISTING_PATH}${uid ? `?uid=${encodeURIComponent(uid)}` : ''}`;
    const request = { ...this.requestOptions(), expect: objectWith('steps') };
    return this.request<StepResponse>(path, request).catch(ignoreUnknownJob);
  }

  /** Reads the first children of a step, for the failure hook of the job `uid`. */
  async children(queue: string, jobId: string, uid: string, name: string): Promise<ChildRow[]> {
    if (this.interceptor) return this.interceptor.children(uid, name);
    const path = `${jobPath(queue, jobId)}/children?name=${encodeURIComponent(name)}&uid=${encodeURIComponent(uid)}`;
    const request = { ...this.requestOptions(), expect: objectWith('children') };
    return (await this.request<{ children: ChildRow[] }>(path, request).catch(ignoreUnknownJob))?.children ?? [];
  }

  /** Returns whether the broker has stored the signal or message, or `undefined` if it does not know the job. */
  async post(queue: string, jobId: string, post: JobPost, options: RequestOptions): Promise<boolean | undefined> {
    if (this.interceptor) return this.interceptor.post(queue, jobId, post);
    const [route, name, body] = post;
    const path = `${jobPath(queue, jobId)}/${route}/${encodeURIComponent(name)}`;
    const request = { ...options, body, expect: objectWith('stored') };
    return (await this.request<{ stored: boolean }>(path, request).catch(ignoreUnknownJob))?.stored;
  }

  /** Reads or changes a tracked job. Returns `undefined` if the broker does not know it. */
  async job(queue: string, jobId: string, action: JobAction, options: JobRequest): Promise<JobReport | undefined> {
    if (this.interceptor) return this.interceptor.job(queue, jobId, action, options);
    const { repair, due, withArgs } = options;
    const body = (repair ?? due) && JSON.stringify(repair ?? due);
    let { waitMs = 0 } = options;
    if (++this.#waits > MAX_CONNECTIONS / 2) waitMs = Math.min(waitMs, CROWDED_WAIT_MS);
    const method = ({ read: 'GET', cancel: 'DELETE', retry: 'POST', reschedule: 'POST' } as const)[action];
    const query = withArgs ? '?withData=true' : waitMs > 0 ? `?wait=true&timeout=${waitMs}` : '';
    const path = jobPath(queue, jobId) + (method === 'POST' ? `/${action}` : query);
    try {
      return await this.request(path, { ...options, waitMs, method, body, expect: objectWith('state') });
    } catch (error) {
      return ignoreUnknownJob(error);
    } finally {
      this.#waits--;
    }
  }

  /** Creates a declared queue before its first message, which would otherwise create an ordered queue. */
  createQueue(queue: string, request: RequestOptions, encrypted = false): Promise<void> {
    return this.#checks.create(queue, request, encrypted);
  }

  /** Ends the requests about jobs, and waits until every push has succeeded or failed. */
  async close(): Promise<void> {
    this.#closed.abort(new QueenError('the App has been closed'));
    for (const outbox of this.#outboxes.values()) await outbox.done;
    this.transport.close();
  }

  #store(message: Message, job: OutgoingJob): Receipt | Promise<Receipt> {
    const { connection } = job.options;
    if (connection) return this.#stage(connection, message, job);
    return this.interceptor ? this.interceptor.store(message, job) : this.#send(message);
  }

  async #storeUnlessMoved(place: Place): Promise<Receipt> {
    const { queue, job, message } = place;
    const { id, jobId } = message;
    const isStaged = job.options.connection !== undefined;
    const former = await this.formerQueue({
      queue,
      jobId: jobId!,
      task: job.task,
      isOnce: id.startsWith(ONCE),
      isStaged,
    });
    if (former === undefined) return this.#store(message, job);
    place.queue = former;
    return { id, jobId, duplicate: true };
  }

  #send(message: Message): Promise<Receipt> {
    const send = () => this.#outbox(message.queue).add(message, now() + this.#timeoutMs);
    return this.#buffer.add(Buffer.byteLength(message.json), send);
  }

  #outbox(queue: string): Outbox {
    let outbox = this.#outboxes.get(queue);
    if (!outbox) {
      const prepare = (deadline: number) => this.createQueue(queue, { deadline });
      const jobIdError = () => this.#checks.jobIdError(queue);
      outbox = new Outbox(this.transport, prepare, jobIdError, () => this.#outboxes.delete(queue));
      this.#outboxes.set(queue, outbox);
    }
    return outbox;
  }

  async #stage(connection: SqlConnection, message: Message, job: OutgoingJob): Promise<Receipt> {
    checkTransactional(connection, message.json);
    if (this.#registry.declarationOf(message.queue)?.options?.encryptionEnabled) {
      throw new EncryptionError(
        `queue ${message.queue} is encrypted, and the database cannot encrypt a job in a transaction`,
      );
    }
    if (this.interceptor) return this.interceptor.store(message, job);
    const run = toFunction(connection);
    const tenant = await this.#tenant.get();
    await this.#checks.tryToCreate(message.queue);
    if (message.hasChosenJobId) await this.checkJobId(message.queue);
    const { at, database } = await stage(run, message.stagedJson!, tenant);
    if (database !== undefined) await this.#checks.checkDatabase(database, () => this.#readDatabase());
    return { id: message.id, duplicate: false, jobId: message.jobId, stagedAt: at };
  }

  async #readDatabase(): Promise<string> {
    const request = { deadline: now(), expect: objectWith('identity') };
    return (await this.request<{ identity: string }>('database', request)).identity;
  }
}

function toOutgoing(queue: string, payload: unknown, options: Checked<PushOptions>, task?: string): OutgoingJob {
  if (options.debounce && (options.id !== undefined || options.delayMs || options.at)) {
    throw new TypeError('a debounced job cannot have an id or another delay');
  }
  if (options.at && options.delayMs !== undefined) throw new TypeError('a job cannot have both a time and a delay');
  const id = toName('id', options.id ?? randomUUID());
  const partition = options.partition == null ? undefined : toName('partition', options.partition);
  const at =
    !options.at || options.at instanceof Date ? (options.at as Date | undefined) : new Date(toTime('at', options.at));
  // A spread that is followed by new properties would triple the cost of encoding a job.
  const copy = Object.assign({}, options, { id, partition, at, headers: { ...options.headers } });
  return { queue, task, payload, options: copy };
}

/** Only the broker knows its limit, and its error does not name the option. */
function explainHorizon(error: Error): never {
  if (hasStatus(error, 400))
    error.message = `\`at\` is over 90 days ahead, the broker's default limit: ${error.message}`;
  throw error;
}
