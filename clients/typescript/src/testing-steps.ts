// Implements the broker's routes for steps in memory, for the test mode.
import { BrokerError } from './errors.js';
import type { JobStatus } from './handle.js';
import type { ChildOutcome } from './steps/api.js';
import { MAX_NAMES, MAX_WAIT_MS } from './steps/protocol.js';
import type { ChildRow, Entry, Pending, StepRequest, StepResponse, Wait } from './steps/protocol.js';
import type { CapturedJob } from './testing.js';

const MAX_TOTAL_BYTES = 64 * 2 ** 20; // the broker's limit

/** An item of a push. */
export type Item = Pick<CapturedJob, 'queue' | 'payload'> &
  Partial<CapturedJob> & { transactionId: string; taskName?: string; debounceKey?: string };

/** The members of all writes. */
type Write = Omit<Entry, 'kind'> & { op?: string; kind?: Entry['kind'] | 'attempt'; attempts?: number } & Partial<
    Record<'renew' | 'forget' | 'suspend' | 'last', boolean>
  > & { waits: Wait[]; first: number; items: Item[] };

/** What the steps need from the rest of the test mode. */
export interface Surroundings {
  /** The milliseconds that have been skipped. */
  time(): number;
  isOrdered(): boolean;
  /** Returns an error, and creates nothing, if the broker would reject a child. */
  create(items: Item[]): CapturedJob[] | string;
}

export function isFinished({ state }: CapturedJob): boolean {
  return state === 'completed' || state === 'dead' || state === 'cancelled' || state === 'removed';
}

export function countChildren(children: CapturedJob[]): NonNullable<JobStatus['children']> {
  const counts = { total: children.length, completed: 0, dead: 0, cancelled: 0, removed: 0, unfinished: 0 };
  for (const child of children) counts[isFinished(child) ? (child.state as ChildOutcome['state']) : 'unfinished']++;
  return counts;
}

/** The steps, signals and children of one job. */
export class CapturedSteps {
  readonly children = new Map<string, CapturedJob[]>();
  /** The retries that the job has used. */
  failures = 0;
  failedStep?: string;
  readonly #job: CapturedJob;
  readonly #around: Surroundings;
  readonly #entries = new Map<string, Entry & { seq: number; bytes: number }>();
  readonly #pending = new Map<string, Pending & Wait & { deadline?: number }>();
  /** In the order of their arrival. */
  readonly #signals = new Map<string, { value: unknown; at: number }>();
  /** The lists that are not complete, and the outcomes of those that have been joined. */
  readonly #lists = new Map<string, Item[]>();
  readonly #outcomes = new Map<string, ChildRow[]>();
  #suspendedFor: string[] = [];
  #seq = 0;

  constructor(job: CapturedJob, around: Surroundings) {
    this.#job = job;
    this.#around = around;
  }

  get entries(): Entry[] {
    return structuredClone([...this.#entries.values()]);
  }

  get isEmpty(): boolean {
    return this.#entries.size + this.#pending.size === 0;
  }

  signal(name: string, value: unknown): boolean {
    const isAwaited = [...this.#pending.values()].some(({ signals }) => signals?.includes(name));
    const isLate = this.#entries.get(name)?.kind === 'timeout' && this.#job.state !== 'dead' && !isAwaited;
    if (isLate || this.#signals.has(name)) return false;
    if (this.#signals.size === MAX_NAMES) throw new BrokerError(`a job has at most ${MAX_NAMES} signals`, 400);
    this.#signals.set(name, { value, at: this.#around.time() });
    return true;
  }

  /** Resumes the job if it is suspended and one of its waits can finish. Returns whether it has. */
  wake(): boolean {
    if (this.#job.state !== 'scheduled' || this.#finish(this.#suspendedFor).length === 0) return false;
    Object.assign(this.#job, { state: 'waiting', waitsFor: undefined });
    return true;
  }

  /** Prepares the retry of a dead job. */
  repair(forget: readonly string[] = []): void {
    const records = [this.#entries, this.#pending, this.children];
    const unknown = forget.find((name) => ![...records, this.#signals].some((each) => each.has(name)));
    if (unknown !== undefined) throw new BrokerError(`the job has no step ${unknown}`, 400);
    for (const name of forget) {
      const signal = records.some((each) => each.has(name)) ? this.#entries.get(name)?.signal : name;
      if (signal !== undefined) this.#signals.delete(signal);
      for (const each of records) each.delete(name);
    }
    for (const { name, kind, parent } of [...this.#entries.values()].reverse()) {
      if (kind === 'step' || kind === 'failure') break;
      if (kind !== 'children' && !(kind === 'timeout' && name === this.failedStep)) continue;
      this.#entries.delete(name);
      if (this.children.has(name)) this.#pending.set(name, { name, parent, kind: 'join' });
    }
    this.failures = 0;
  }

  respond(...[kind, text]: StepRequest): StepResponse {
    if (kind === 'read') {
      const name = new URLSearchParams(text.split('?')[1]).get('name');
      if (name !== null) return { children: this.#outcomes.get(name) };
      return { steps: [...this.#entries.values()], pending: [...this.#pending.values()], children: [] };
    }
    const write = JSON.parse(`{${text}}`) as Write;
    const { op, name, value, forget } = write;
    if (kind === 'create') return this.#create(write);
    if (op === 'await') return this.#await(write);
    if (op === 'save') return this.#save(write);
    if (op === 'progress') this.#job.progress = value;
    if (op === 'fail') {
      this.failedStep = name;
      if (this.#pending.get(name)?.kind === 'attempt') this.#pending.delete(name);
      if (forget && this.#entries.get(name)?.kind === 'failure') this.#entries.delete(name);
    }
    return { status: 'saved' };
  }

  #save({ name, parent, kind = 'step', value, attempts, renew }: Write): StepResponse {
    if (this.#entries.has(name)) return { status: 'exists', ...this.#entries.get(name) };
    if (kind === 'attempt') {
      this.#pending.set(name, { name, parent, kind, attempts });
      return { status: 'saved', remainingMs: 0 }; // the test mode skips back-off
    }
    const bytes = Buffer.byteLength(JSON.stringify(value));
    if ([...this.#entries.values()].reduce((sum, each) => sum + each.bytes, bytes) > MAX_TOTAL_BYTES) {
      return { status: 'rejected', error: `the steps of a job hold at most ${MAX_TOTAL_BYTES} bytes` };
    }
    if (renew) this.failures = 0;
    return { status: 'saved', seq: this.#store({ name, parent, kind, value }, bytes).seq };
  }

  #store(entry: Entry, bytes = 0): Entry {
    this.#pending.delete(entry.name);
    return this.#entries.set(entry.name, { ...entry, seq: ++this.#seq, bytes }).get(entry.name)!;
  }

  #create({ name, parent, first, last, items }: Write): StepResponse {
    if (this.children.has(name)) return { status: 'exists' };
    this.#lists.set(name, first === 0 ? items : [...this.#lists.get(name)!, ...items]);
    if (!last) return { status: 'saved' };
    const children = this.#around.create(this.#lists.get(name)!);
    if (typeof children === 'string') return { status: 'rejected', error: children };
    this.children.set(name, children);
    this.#pending.set(name, { name, parent, kind: 'join' });
    return { status: 'saved' };
  }

  #await({ waits, suspend }: Write): StepResponse {
    const time = this.#around.time();
    const open = waits.filter(({ name }) => !this.#entries.has(name));
    const records = open.map((wait) => {
      const due = wait.until ? Date.parse(wait.until) - Date.now() : time + (wait.timeoutMs ?? MAX_WAIT_MS);
      const deadline = this.#pending.get(wait.name)?.deadline ?? Math.max(due, time);
      return { ...wait, kind: wait.join ? 'join' : 'wait', deadline } as const;
    });
    for (const { name, signals, deadline } of records) {
      if (deadline > time + MAX_WAIT_MS) return { status: 'rejected', name, error: 'a wait lasts at most 90 days' };
      const taken = signals?.find((signal) => this.#isTaken(signal));
      if (taken !== undefined) return { status: 'rejected', name, error: `another wait has taken the signal ${taken}` };
    }
    for (const record of records) this.#pending.set(record.name, record);
    const names = waits.map(({ name }) => name);
    this.#finish(open.map(({ name }) => name));
    const steps = [...this.#entries.values()].filter(({ name }) => names.includes(name));
    if (steps.length > 0 || !suspend) return { status: 'saved', steps };
    if (this.#around.isOrdered()) return { status: 'rejected', error: 'waiting needs a queue with ordering none' };
    this.#suspendedFor = names;
    return { status: 'suspended' };
  }

  #isTaken(signal: string): boolean {
    return [...this.#entries.values()].some((entry) => entry.signal === signal);
  }

  /** Finishes the waits that can finish, in the order of their events. */
  #finish(names: string[]): Entry[] {
    const time = this.#around.time();
    const waits = new Set(names.map((name) => this.#pending.get(name)!));
    const finished: Entry[] = [];
    const finish = (wait: Pending & Wait, entry: Omit<Entry, 'name'>) => {
      waits.delete(wait);
      finished.push(this.#store({ name: wait.name, parent: wait.parent, ...entry }));
    };
    // A signal counts even after the deadline, because its sender has been told so.
    const hasSignal = ({ signals }: Wait) => signals?.some((name) => this.#signals.has(name) && !this.#isTaken(name));
    const expire = (isDue: (deadline: number) => boolean) => {
      const due = [...waits].filter((wait) => isDue(wait.deadline!) && !hasSignal(wait));
      for (const wait of due.sort((a, b) => a.deadline! - b.deadline!)) finish(wait, { kind: 'timeout', value: null });
    };
    for (const [signal, { value, at }] of this.#signals) {
      expire((deadline) => deadline < at);
      const wait = [...waits].find(({ signals }) => signals?.includes(signal));
      if (wait && !this.#isTaken(signal)) finish(wait, { kind: 'signal', signal, value });
    }
    expire((deadline) => deadline <= time);
    for (const wait of waits) {
      const children = this.children.get(wait.name);
      if (!children?.every(isFinished)) continue;
      const { total, completed, dead, cancelled, removed } = countChildren(children);
      this.#outcomes.set(wait.name, children.map(toRow));
      finish(wait, { kind: 'children', value: { total, completed, dead, cancelled, removed } });
    }
    return finished;
  }
}

function toRow({ queue, jobId, state, result, errors }: CapturedJob, index: number): ChildRow {
  const error = state === 'dead' ? errors.at(-1) : undefined;
  return { index, queue, jobId: jobId!, outcome: state as ChildOutcome['state'], result, error };
}
