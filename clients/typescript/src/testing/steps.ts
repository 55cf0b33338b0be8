// Implements the broker's routes for steps in memory, for the test mode.
import { randomUUID } from 'node:crypto';
import { BrokerError } from '../base/errors.js';
import { isFinalState, type ChildOutcome, type JobStatus, type UnreadMessage } from '../protocol/status.js';
import {
  LONGEST_WAIT_MS,
  MAX_NAMES,
  MAX_WAIT_MS,
  type ChildRow,
  type Entry,
  type Pending,
  type StepRequest,
  type StepResponse,
  type Wait,
} from '../protocol/steps.js';
import type { CapturedJob } from './job.js';
import { CapturedOutput } from './output.js';

const MAX_TOTAL_BYTES = 64 * 2 ** 20; // the broker's limit

/** An item of a push. */
export type Item = Pick<CapturedJob, 'queue' | 'payload'> &
  Partial<CapturedJob> & { transactionId: string; taskName?: string; debounceKey?: string };

/** The members of all writes. */
type Write = Omit<Entry, 'kind'> & {
  op?: string;
  kind?: Entry['kind'] | 'attempt' | 'interrupted';
  attempts?: number;
} & Partial<Record<'renew' | 'forget' | 'suspend' | 'last' | 'compensates' | 'cancelOnTimeout', boolean>> & {
    waits: Wait[];
    first: number;
    items: Item[];
    timeoutMs?: number;
    priority?: number;
  };

/** `order` decides among the events of one millisecond. */
interface Moment {
  readonly at: number;
  readonly order: number;
}

/** Orders the events of all jobs. */
let events = 0;

function compare(a: Moment, b: Moment): number {
  return a.at - b.at || a.order - b.order;
}

/** A pending record. That of a wait has a `deadline`, and that of a join is `joined` once its children have ended. */
type Waiting = Pending & Wait & { deadline?: Moment; joined?: Moment };

/** What finishes a wait. `id` is that of a message. */
type Event = Moment & Omit<Entry, 'name'> & { wait: Waiting; id?: string };

/** What the steps need from the rest of the test mode. */
export interface Surroundings {
  /** The milliseconds that have been skipped. */
  time(): number;
  isOrdered(): boolean;
  /** Returns an error, and creates nothing, if the broker would reject a child. */
  create(items: Item[]): CapturedJob[] | string;
  savedErrorOf(child: CapturedJob): unknown;
  /** Cancels a child of this step, and its descendants. */
  stop(child: CapturedJob, step: string): void;
  /** For a notice. */
  startHooks(compensates: boolean): StepResponse['status'];
}

export function isFinished({ state }: CapturedJob): boolean {
  return isFinalState(state);
}

export function countChildren(children: CapturedJob[]): NonNullable<JobStatus['children']> {
  const counts = { total: children.length, completed: 0, dead: 0, cancelled: 0, removed: 0, unfinished: 0 };
  for (const child of children) counts[isFinished(child) ? (child.state as ChildOutcome['state']) : 'unfinished']++;
  return counts;
}

/** The steps, signals, messages and children of one job. */
export class CapturedSteps {
  /** The id that a broker would have given the job's message. */
  readonly origin = randomUUID();
  output = new CapturedOutput();
  /** Whether the job's id has had a start call. */
  isEntity = false;
  /** The latest of those calls. A cancellation removes it. */
  startCall?: Omit<Item, 'transactionId'>;
  /** A message has arrived during the job, or the job has read one. */
  wasActive = false;
  readonly children = new Map<string, CapturedJob[]>();
  /** The retries that the job has used. */
  failures = 0;
  failedStep?: string;
  /** Whether the job has been retried after its death. */
  isReplay = false;
  /** Of an invoked child: its last error, for the parent. */
  savedError?: unknown;
  readonly #job: CapturedJob;
  readonly #around: Surroundings;
  readonly #entries = new Map<string, Entry & { seq: number; bytes: number; sleep?: true }>();
  readonly #pending = new Map<string, Waiting>();
  readonly #signals = new Map<string, { value: unknown } & Moment>();
  /** By their ids, in the order of their arrival. */
  readonly #unread = new Map<string, UnreadMessage & Moment>();
  /** By the name of the wait. */
  readonly #read = new Map<string, UnreadMessage & Moment>();
  readonly #messageIds = new Set<string>();
  /** The joins that cancel their children when they time out. */
  readonly #cancelling = new Set<string>();
  /** The joins that own their child. */
  readonly #owned = new Set<string>();
  /** The last `seq` when each join began. */
  readonly #joinedAfter = new Map<string, number>();
  readonly #interrupted = new Set<string>();
  readonly #forgotten = new Map<string, number>();
  /** The lists that are not complete, and the outcomes of those that have been joined. */
  readonly #lists = new Map<string, Item[]>();
  readonly #outcomes = new Map<string, ChildRow[]>();
  #suspendedFor: string[] = [];
  /** Whether a topic has got its first unread message since the job was suspended. */
  #hasNewTopic = false;
  /** The waits that a wake has left to the handler, until the job goes on. */
  #waking: string[] = [];
  #seq = 0;
  #restarts = 0;

  constructor(job: CapturedJob, around: Surroundings) {
    this.#job = job;
    this.#around = around;
  }

  get hasBegun(): boolean {
    return this.#entries.size + this.#pending.size + this.children.size > 0;
  }

  get listing(): StepResponse {
    const steps = [...this.#entries.values()];
    const names = (kind: Entry['kind']) =>
      steps.flatMap((each) => (each.kind === kind && !each.sleep ? [each.name] : []));
    const cutOff = [...this.#interrupted].filter((name) => this.#entries.get(name)?.kind !== 'step');
    const remaining = (deadline?: Moment) => deadline && Math.max(deadline.at - this.#around.time(), 0);
    return {
      steps,
      pending: [...this.#pending.values()].map((each) => ({ ...each, remainingMs: remaining(each.deadline) })),
      children: [],
      signals: [...this.#signals.keys()].map((name) => ({ name })),
      messages: [...this.#unread.values()],
      unread: Object.fromEntries(
        [...Map.groupBy(this.#unread.values(), ({ topic }) => topic)].map(([topic, all]) => [topic, all.length]),
      ),
      uncertain: [...new Set([...cutOff, ...names('unstorable')])].sort(),
      timedOut: names('timeout').sort(),
      restarts: this.#restarts,
      forgotten: Object.fromEntries(this.#forgotten),
    };
  }

  get isEmpty(): boolean {
    return this.#entries.size + this.#pending.size + this.#forgotten.size + this.#restarts === 0;
  }

  signal(name: string, value: unknown): boolean {
    const isAwaited = [...this.#pending.values()].some(({ signals }) => signals?.includes(name));
    const isLate = this.#entries.get(name)?.kind === 'timeout' && this.#job.state !== 'dead' && !isAwaited;
    if (isLate || this.#signals.has(name)) return false;
    this.#signals.set(name, { value, ...this.#admit() });
    return true;
  }

  send(message: UnreadMessage, mayBeDead = false): boolean {
    if (this.knows(message.id)) return false;
    if (isFinished(this.#job) && !mayBeDead)
      throw new BrokerError(`a job that is ${this.#job.state} cannot get a message`, 409);
    const moment = this.#admit();
    this.#hasNewTopic ||= [...this.#unread.values()].every(({ topic }) => topic !== message.topic);
    this.#unread.set(message.id, { ...message, ...moment });
    this.#messageIds.add(message.id);
    this.wasActive = true;
    return true;
  }

  knows(messageId: string): boolean {
    return this.#messageIds.has(messageId);
  }

  get hasUnread(): boolean {
    return this.#unread.size > 0;
  }

  dropUnread(): void {
    for (const id of this.#unread.keys()) this.#messageIds.delete(id);
    this.#unread.clear();
  }

  /** Takes over from the entity's job before this one. */
  inherit(earlier: CapturedSteps): void {
    for (const [id, message] of earlier.#unread) this.#unread.set(id, message);
    for (const id of earlier.#messageIds) this.#messageIds.add(id);
    earlier.#unread.clear();
    [this.output, earlier.output] = [earlier.output, this.output];
    this.output.endRun();
    this.isEntity = true;
    this.startCall = earlier.startCall;
  }

  /**
   * Resumes the job if it is suspended and one of its waits may finish. Returns whether it has.
   *
   * Only the handler's `await` takes a message, because new code may receive other topics. If a message may finish a
   * wait, all waits are left to that request, which orders their events. A message of another topic wakes only a job
   * that waits for nothing but one receive.
   */
  wake(): boolean {
    this.noteJoins();
    if (this.#job.state !== 'scheduled') return false;
    const waits = this.#suspendedFor.flatMap((name) => this.#pending.get(name) ?? []);
    const resumes = this.#resume(waits);
    if (resumes) Object.assign(this.#job, { state: 'waiting', waitsFor: undefined });
    return resumes;
  }

  /**
   * Call this when the job dies or is cancelled, so that its failure hook sees the message that has woken it. An entity
   * leaves that to its next job.
   */
  takeWakingMessage(): void {
    if (!this.isEntity) this.#finish(this.#waking);
  }

  /** Gives a time to each join whose children have just finished. */
  noteJoins(): void {
    for (const [name, children] of this.children) {
      const join = this.#pending.get(name);
      // Children mostly finish in order, so this starts with the last. A dead one may have been retried.
      if (join) join.joined = children.findLast((each) => !isFinished(each)) ? undefined : (join.joined ?? this.#now());
    }
  }

  #now(laterMs = 0): Moment {
    return { at: this.#around.time() + laterMs, order: ++events };
  }

  #resume(waits: Waiting[]): boolean {
    const onlyReceives = waits.length === 1 && waits[0]!.topics !== undefined;
    const isWanted = ({ topic }: UnreadMessage) => onlyReceives || waits.some(({ topics }) => topics?.includes(topic));
    if (!this.#unread.values().some(isWanted)) return this.#finish(this.#suspendedFor);
    const resumes = this.#eventsOf(waits).length > 0 || (onlyReceives && this.#hasNewTopic);
    if (resumes) this.#waking = waits.filter(({ join }) => !join).map(({ name }) => name);
    return resumes;
  }

  /** Stops the children that these steps own, unless they have completed. */
  stopOwned(names: Iterable<string> = this.#owned): void {
    for (const name of names) {
      const child = this.#owned.has(name) ? this.children.get(name)![0]! : undefined;
      if (child && child.state !== 'completed') this.#around.stop(child, name);
    }
  }

  /** Whether the job may yet use the result of a child that it has stopped. */
  wants(name: string, child: CapturedJob): boolean {
    if (!this.children.get(name)?.includes(child)) return false;
    const isDead = this.#job.state === 'dead';
    if (this.#pending.has(name) && (isDead || !isFinished(this.#job))) return true;
    return !this.#owned.has(name) || (isDead && this.#reopened().some((each) => each.name === name));
  }

  restart(): void {
    this.#forgetAll();
    for (const each of [this.#signals, ...(this.isEntity ? [] : [this.#unread, this.#messageIds])]) each.clear();
    this.#job.progress = undefined;
  }

  #continue(payload: Pick<CapturedJob, 'args'>): StepResponse {
    if (this.#around.isOrdered()) return { status: 'rejected', error: 'continuing needs a queue with ordering none' };
    for (const name of this.#signals.keys()) if (this.#isTaken(name)) this.#signals.delete(name);
    this.#forgetAll();
    this.output.endRun();
    this.failures = 0;
    Object.assign(this.#job, { payload, args: payload.args });
    return { status: 'saved' };
  }

  #forgetAll(): void {
    this.stopOwned();
    const records = [this.#entries, this.#pending, this.children, this.#interrupted, this.#forgotten];
    for (const each of [...records, this.#owned, this.#cancelling]) each.clear();
    this.#restarts++;
  }

  /** Prepares the retry of a dead job. */
  repair(forget: readonly string[] = []): void {
    const records = [this.#entries, this.#pending, this.children, this.#interrupted];
    const known = [...records, this.#signals, new Set([this.failedStep])];
    const unknown = forget.find((name) => !known.some((each) => each.has(name)));
    if (unknown !== undefined) throw new BrokerError(`the job has no step ${unknown}`, 400);
    this.stopOwned(forget);
    for (const name of new Set(forget)) {
      this.#owned.delete(name);
      this.#cancelling.delete(name);
      this.#forgotten.set(name, (this.#forgotten.get(name) ?? 0) + 1);
      const signal = records.some((each) => each.has(name)) ? this.#entries.get(name)?.signal : name;
      if (signal !== undefined) this.#signals.delete(signal);
      for (const each of records) each.delete(name);
    }
    for (const { name, parent, owned, requiresAll } of this.#reopened()) {
      this.#entries.delete(name);
      if (this.children.has(name)) this.#pending.set(name, { name, parent, kind: 'join', owned, requiresAll });
    }
    this.failures = 0;
    this.isReplay = true;
  }

  startAttempt(attempt: number): void {
    this.output.startAttempt(attempt, this.#entries);
  }

  respond(...[kind, text]: StepRequest): StepResponse {
    if (kind === 'line' || kind === 'value') return this.output.add(kind, text);
    if (kind === 'read') {
      const name = new URLSearchParams(text.split('?')[1]).get('name');
      if (name !== null) return { children: this.#outcomes.get(name) };
      return { ...this.listing, ...this.output.facts };
    }
    const write = JSON.parse(`{${text}}`) as Write;
    const { op, name, value, forget } = write;
    if (kind === 'create') return this.#create(write);
    if (op === 'await') return this.#await(write);
    if (op === 'continue') return this.#continue(value as CapturedJob);
    if (op === 'save') return this.#save(write);
    if (op === 'hook') return { status: this.#around.startHooks(write.compensates!) };
    if (op === 'release') this.#release(name);
    if (op === 'progress') this.#job.progress = value;
    if (op === 'fail') {
      this.failedStep = name;
      if (this.#pending.get(name)?.kind === 'attempt') this.#pending.delete(name);
      if (forget && this.#entries.get(name)?.kind === 'failure') this.#entries.delete(name);
    }
    return { status: 'saved' };
  }

  /** Returns the finished waits for which a dead job waits again when it is retried. */
  #reopened(): Entry[] {
    const entries: Entry[] = [];
    const diedOfChild = this.children.has(this.failedStep ?? '');
    let lastJoin = -1;
    for (const entry of [...this.#entries.values()].reverse()) {
      const { name, kind, seq } = entry;
      if (kind === 'step' || kind === 'failure' || kind === 'unstorable') break;
      const hasGoneOn = this.#owned.has(name) && (!diedOfChild || lastJoin >= seq);
      if (kind === 'children' ? !hasGoneOn : kind === 'timeout' && name === this.failedStep) entries.push(entry);
      lastJoin = Math.max(lastJoin, this.#joinedAfter.get(name) ?? -1);
    }
    return entries;
  }

  #release(name: string): void {
    const kind = this.#entries.get(name)?.kind;
    if (kind === 'message') {
      const messages = [this.#read.get(name)!, ...this.#unread.values()].sort((a, b) => a.order - b.order);
      this.#unread.clear();
      for (const each of messages) this.#unread.set(each.id, each);
    }
    if (kind === 'message' || kind === 'signal') this.#entries.delete(name);
  }

  /** Counts a new signal or message. */
  #admit(): Moment {
    const messages = this.isEntity || this.output.run > 0 ? this.#unread : this.#messageIds;
    if (this.#signals.size + messages.size >= MAX_NAMES) {
      throw new BrokerError(`a job has at most ${MAX_NAMES} signals and messages`, 409);
    }
    this.noteJoins(); // a join that has ended is the earlier event
    return this.#now();
  }

  #save({ name, parent, kind = 'step', value, types, attempts, renew }: Write): StepResponse {
    if (kind === 'interrupted') {
      this.#interrupted.add(name);
      return { status: 'saved' };
    }
    if (this.#entries.has(name)) return { status: 'exists', ...this.#entries.get(name) };
    if (kind === 'attempt') {
      this.#pending.set(name, { name, parent, kind, attempts });
      return { status: 'saved', remainingMs: 0 }; // the test mode skips back-off
    }
    const bytes = kind === 'unstorable' ? 0 : Buffer.byteLength(JSON.stringify(value));
    if ([...this.#entries.values()].reduce((sum, each) => sum + each.bytes, bytes) > MAX_TOTAL_BYTES) {
      return { status: 'rejected', error: `the steps of a job hold at most ${MAX_TOTAL_BYTES} bytes` };
    }
    if (renew) this.failures = 0;
    return { status: 'saved', seq: this.#store({ name, parent, kind, value, types }, bytes).seq };
  }

  #store(entry: Entry & Pick<Wait, 'sleep'>, bytes = 0): Entry {
    this.#pending.delete(entry.name);
    this.#waking = [];
    return this.#entries.set(entry.name, { ...entry, seq: ++this.#seq, bytes }).get(entry.name)!;
  }

  #create(write: Write): StepResponse {
    const { name, parent, first, last, items, timeoutMs = MAX_WAIT_MS, cancelOnTimeout, owned, requiresAll } = write;
    if (this.children.has(name)) return { status: 'exists' };
    this.#lists.set(name, first === 0 ? items : [...this.#lists.get(name)!, ...items]);
    if (!last) return { status: 'saved' };
    const children = this.#around.create(this.#lists.get(name)!);
    if (typeof children === 'string') return { status: 'rejected', error: children, code: 'job_id_in_use' };
    this.children.set(name, children);
    if (cancelOnTimeout) this.#cancelling.add(name);
    if (owned) this.#owned.add(name);
    this.#joinedAfter.set(name, this.#seq);
    this.#pending.set(name, { name, parent, kind: 'join', deadline: this.#now(timeoutMs), owned, requiresAll });
    return { status: 'saved' };
  }

  #await({ waits, suspend, priority = 0 }: Write): StepResponse {
    const time = this.#around.time();
    const open = waits.filter(({ name }) => !this.#entries.has(name));
    const records = open.map((wait) => {
      const due = wait.until ? Date.parse(wait.until) - Date.now() : time + (wait.timeoutMs ?? MAX_WAIT_MS);
      const stored = this.#pending.get(wait.name);
      const deadline = wait.stop ? this.#now() : (stored?.deadline ?? this.#now(Math.max(due - time, 0)));
      const kind = wait.join ? 'join' : wait.topics ? 'receive' : 'wait';
      // The old topics stay, because their senders may not have changed.
      const topics = wait.topics && [...new Set([...(stored?.topics ?? []), ...wait.topics])];
      return { ...stored, ...wait, parent: stored?.parent ?? wait.parent, kind, deadline, topics } as const;
    });
    for (const { name, signals, deadline, stop } of records) {
      if (stop && !this.children.has(name)) return { status: 'rejected', name, error: 'the step has no children' };
      if (deadline.at > time + LONGEST_WAIT_MS)
        return { status: 'rejected', name, error: 'a wait lasts at most ten years' };
      const taken = signals?.find((signal) => this.#isTaken(signal));
      const error = `an earlier wait has taken the signal ${taken}; use messages for an event that repeats`;
      if (taken !== undefined) return { status: 'rejected', name, error };
    }
    for (const record of records) this.#pending.set(record.name, record);
    const names = waits.map(({ name }) => name);
    this.#finish(names);
    const steps = [...this.#entries.values()].filter(({ name }) => names.includes(name));
    if (steps.length > 0 || !suspend) return { status: 'saved', steps };
    if (this.#around.isOrdered()) return { status: 'rejected', error: 'waiting needs a queue with ordering none' };
    this.#suspendedFor = names;
    this.#hasNewTopic = false;
    this.#waking = [];
    Object.assign(this.#job, { priority: Math.max(this.#job.priority, priority) });
    return { status: 'suspended' };
  }

  #isTaken(signal: string): boolean {
    return [...this.#entries.values()].some((entry) => entry.signal === signal);
  }

  /**
   * Finishes waits in the order of their events, and returns whether any is finished.
   *
   * The handler may react by leaving a wait or by reaching a new one. A signal or a message therefore finishes alone, and
   * nothing else passes one that is untaken.
   */
  #finish(names: string[]): boolean {
    const waits = names.flatMap((name) => this.#pending.get(name) ?? []);
    if (waits.length < names.length) return true;
    const [first, ...later] = this.#eventsOf([...new Set(waits)]);
    if (!first) return false;
    this.#apply(first);
    if (first.kind === 'signal' || first.kind === 'message') return true;
    const signals = [...this.#signals].flatMap(([name, sent]) => (this.#isTaken(name) ? [] : [sent]));
    const untaken = [...signals, ...this.#unread.values()];
    for (const event of later) if (untaken.every((each) => compare(event, each) < 0)) this.#apply(event);
    return true;
  }

  #apply({ wait, id, kind, value, signal, topic }: Event): void {
    const { name, parent, owned, requiresAll } = wait;
    if (id !== undefined) {
      this.#read.set(name, this.#unread.get(id)!);
      this.#unread.delete(id);
      this.wasActive = true;
    }
    if (kind === 'timeout' && this.#cancelling.has(name)) {
      for (const child of this.children.get(name)!) if (!isFinished(child)) this.#around.stop(child, name);
    }
    this.stopOwned([name]);
    if (kind === 'children') this.#outcomes.set(name, this.rowsOf(name));
    this.#store({ name, parent, sleep: wait.sleep ?? wait.stop, kind, value, signal, topic, owned, requiresAll });
  }

  /** Returns the event of each wait that has one, the earliest first. */
  #eventsOf(waits: Waiting[]): Event[] {
    this.noteJoins();
    return waits.flatMap((wait) => this.#eventOf(wait, waits) ?? []).sort(compare);
  }

  /**
   * A message or a join after the deadline is too late. A signal is not, because its sender was told that it is stored.
   * Nor are the completed children of a join that would have cancelled them.
   */
  #eventOf(wait: Waiting, waits: Waiting[]): Event | undefined {
    const { name, signals = [], topics = [], joined, deadline } = wait;
    const isInTime = (event: Moment) => !deadline || compare(event, deadline) < 0;
    const [signalled] = signals
      .filter((signal) => this.#signals.has(signal) && !this.#isTaken(signal))
      .map((signal) => ({ ...this.#signals.get(signal)!, signal }))
      .sort(compare);
    if (signalled) return { ...signalled, wait, kind: 'signal' };
    // A topic belongs to the last of the waits that has it.
    const own = topics.filter((topic) => waits.findLast((each) => each.topics?.includes(topic)) === wait);
    const message = own.length > 0 && this.#unread.values().find(({ topic }) => own.includes(topic));
    if (message && isInTime(message)) return { ...message, wait, kind: 'message' };
    if (joined) {
      const { total, completed, dead, cancelled, removed } = countChildren(this.children.get(name)!);
      if (isInTime(joined) || (this.#cancelling.has(name) && completed === total)) {
        return { ...joined, wait, kind: 'children', value: { total, completed, dead, cancelled, removed } };
      }
    }
    return deadline && deadline.at <= this.#around.time()
      ? { ...deadline, wait, kind: 'timeout', value: null }
      : undefined;
  }

  rowsOf(name: string): ChildRow[] {
    return this.children.get(name)!.map((child, index) => {
      const { queue, jobId, state, result, errors } = child;
      const ending = state === 'dead' ? { error: errors.at(-1), result: this.#around.savedErrorOf(child) } : { result };
      return { index, queue, jobId: jobId!, outcome: state as ChildOutcome['state'], state, ...ending };
    });
  }
}
