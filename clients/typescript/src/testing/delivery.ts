// Calls the handler of a captured job, with its retries, as a worker and a broker would together.
import { CodeError } from '../base/errors.js';
import { within } from '../base/time.js';
import type { Internals } from '../client/internals.js';
import { Attempt } from '../jobs/attempt.js';
import type { Handler, Subscription } from '../jobs/job.js';
import type { Notice } from '../jobs/notices.js';
import { afterSuspension, isFailure, RELEASED, stillRunning, type Outcome } from '../jobs/outcome.js';
import type { Envelope } from '../jobs/task-queue.js';
import { REPLAY_PREFIX } from '../protocol/identity.js';
import type { QueueSettings } from '../protocol/queues.js';
import { members, type StepLink } from '../protocol/steps.js';
import { UNKNOWN_TASK, type Admission } from '../worker/common/delivery.js';
import { callIsolated } from '../worker/run/execution.js';
import { admit } from '../worker/schedule/admission.js';
import type { CapturedGroups } from './groups.js';
import type { CapturedJob } from './job.js';
import type { CapturedSteps, Item } from './steps.js';

type State = CapturedJob['state'];

/** The parts of a capture that its deliveries use. */
export interface DeliveryAccess {
  readonly app: Internals;
  readonly groups: CapturedGroups;
  readonly steps: WeakMap<CapturedJob, CapturedSteps>;
  readonly attempts: WeakMap<CapturedJob, Attempt>;
  readonly causes: WeakMap<CapturedJob, unknown>;
  readonly holds: Set<string>;
  readonly settings: QueueSettings;
  /** The jobs that may share a batch with this one, in their order. */
  followers(job: CapturedJob): CapturedJob[];
  add(item: Item): void;
  recordNotice(job: CapturedJob, state: Notice['state'], errorType?: string): void;
  recordCodeError(error: CodeError): void;
}

export class CapturedDelivery {
  readonly #capture: DeliveryAccess;
  readonly #subscription: Subscription;

  constructor(capture: DeliveryAccess, subscription: Subscription) {
    this.#capture = capture;
    this.#subscription = subscription;
  }

  async run(captured: CapturedJob): Promise<State> {
    const standing = this.#standingOf(captured);
    if (standing.state) return standing.state;
    const handler = this.#handlerOf(captured);
    if (!handler?.policy.batch) return this.#runAlone(captured);
    while (!standing.afterBatch) await this.#runBatch(this.#batchOf(captured, handler), handler);
    const state = standing.afterBatch;
    standing.afterBatch = undefined;
    return state;
  }

  async #runAlone(captured: CapturedJob): Promise<State> {
    const steps = this.#capture.steps.get(captured)!;
    if (steps.isEmpty) steps.failures = 0; // each group has its own retries
    for (;;) {
      let held = true; // a handler may outlive its timeout
      const { promise: overrun, resolve: onOverrun } = Promise.withResolvers<void>();
      const link: StepLink = (...request) => {
        if (request[0] !== 'overrun')
          return Promise.resolve(held ? structuredClone(steps.respond(...request)) : { status: 'lost' });
        onOverrun();
        return Promise.resolve({});
      };
      const { job, handler, outcome: refusal } = this.#admit(captured, steps.failures, link);
      if (refusal?.errorType === UNKNOWN_TASK) return 'waiting';
      steps.startAttempt(job.attempt);
      const outcome = handler ? await this.#call(captured, job, handler, overrun) : refusal;
      held = false;
      const state = this.#apply(captured, job, outcome, steps);
      if (state) return state;
    }
  }

  #batchOf(first: CapturedJob, handler: Handler): CapturedJob[] {
    const { maxBatch } = this.#standingOf(first);
    const batch = [first];
    const stoppedPartitions = new Set<string | undefined>();
    for (const job of this.#capture.followers(first)) {
      const standing = this.#standingOf(job);
      if (batch.length === (maxBatch ?? handler.policy.batch!.size)) break;
      if (standing.state || stoppedPartitions.has(job.partition)) continue;
      if (this.#handlerOf(job) === handler && standing.maxBatch === maxBatch && !standing.afterBatch) batch.push(job);
      else if (this.#capture.settings.ordering !== 'none') stoppedPartitions.add(job.partition);
    }
    return batch;
  }

  async #runBatch(batch: CapturedJob[], handler: Handler): Promise<void> {
    const all = batch.map((captured) => {
      const standing = this.#standingOf(captured);
      return { captured, standing, ...this.#admit(captured, standing.failures, () => Promise.resolve({})) };
    });
    const jobs = all.filter((each) => each.handler).map(({ job }) => job);
    const ending = jobs.length > 0 ? await this.#call(batch[0]!, Attempt.ofBatch(jobs), handler) : RELEASED;
    const isSplit = jobs.length > 1 && isFailure(ending);
    for (const { captured, standing, job, outcome: refusal } of all) {
      const outcome = refusal ?? (isSplit ? RELEASED : (ending.each?.[jobs.indexOf(job)] ?? ending));
      if (job.failure) this.#capture.causes.set(captured, job.failure.error);
      standing.maxBatch = isSplit ? Math.ceil(jobs.length / 2) : undefined;
      standing.afterBatch = this.#apply(captured, job, outcome, standing);
    }
  }

  #standingOf(job: CapturedJob) {
    return this.#capture.groups.of(job, this.#subscription.group);
  }

  #handlerOf({ payload }: CapturedJob): Handler | undefined {
    return this.#subscription.handlerOf((payload as Envelope | null)?.task, payload);
  }

  #admit(captured: CapturedJob, failures: number, link: StepLink): Admission {
    const { id, jobId, partition = 'Default', payload, headers } = captured;
    const { origin, isEmpty, isReplay } = this.#capture.steps.get(captured)!;
    const data = JSON.parse(JSON.stringify(payload)) as unknown; // each attempt gets its own copy
    const offset = this.#capture.groups.offsetOf(captured);
    const position = { partition, partitionId: partition, offset, createdAt: new Date().toISOString() };
    const history = { failures, deliveryAttempt: failures + 1, hasSteps: !isEmpty || undefined } as const;
    const ids = isReplay
      ? { transactionId: REPLAY_PREFIX + id, originalTransactionId: id, originalId: origin }
      : { transactionId: id, id: origin };
    const message = { ...ids, jobId, data, headers, ...position, ...history };
    const admission = admit(this.#subscription, message, this.#capture.settings, link);
    this.#capture.attempts.set(captured, admission.job);
    return admission;
  }

  async #call(captured: CapturedJob, job: Attempt, handler: Handler, overrun?: Promise<void>): Promise<Outcome> {
    const { app, causes } = this.#capture;
    const ended = new Promise<[Outcome, unknown?]>((done) => callIsolated(app, job, handler, (...all) => done(all)));
    if (!(await within(handler.policy.timeoutMs, Promise.race([ended, overrun ?? ended]))) || job.overrun) {
      job.interrupt('timeout');
      return stillRunning(handler.policy, job.failures, job.overrun);
    }
    const [outcome, cause] = await ended;
    causes.set(captured, cause);
    return outcome;
  }

  /** Returns `undefined` if the job runs again at once. */
  #apply(captured: CapturedJob, job: Attempt, outcome: Outcome, used: { failures: number }): State | undefined {
    const { holds } = this.#capture;
    const steps = this.#capture.steps.get(captured)!;
    const standing = this.#standingOf(captured);
    const key = `${job.queue}\n${job.partition}`;
    const end = (state: Notice['state'], errorType?: string) => {
      if (!this.#subscription.group) this.#capture.recordNotice(captured, state, errorType);
      return state;
    };
    if (job.stopReason === 'cancelled' && outcome.status !== 'completed') return end('cancelled');
    if (outcome.hold) holds.add(outcome.hold === 'queue' ? job.queue : key);
    // With a delay, a step has postponed the job, which then waits for the next call like any other.
    if (outcome.wait?.op === 'await' && outcome.delayMs === undefined) {
      const instead = afterSuspension(outcome, steps.respond('write', members(outcome.wait)));
      if (!instead) {
        captured.waitsFor = outcome.wait.waits[0]!.name;
        return 'scheduled';
      }
      outcome = instead;
    }
    if (outcome.wait?.op === 'continue')
      outcome = afterSuspension(outcome, steps.respond('write', members(outcome.wait)))!;
    if (outcome === RELEASED) return undefined;
    if (outcome.errorType === CodeError.name && outcome.status === 'postponed') {
      captured.errors.push(outcome.error!);
      this.#capture.recordCodeError(new CodeError(`${job.toString()} needs a correction: ${outcome.error}`));
    }
    if (outcome.status === 'postponed') {
      if (job.isOrdered) holds.add(key);
      return 'waiting';
    }
    captured.attempts++;
    if (outcome.status === 'completed') {
      captured.result = outcome.result && JSON.parse(outcome.result);
      for (const item of JSON.parse(`[${outcome.emits ?? ''}]`) as Item[]) this.#capture.add(item);
      steps.stopOwned();
      return (standing.state = 'completed');
    }
    steps.savedError = outcome.result && JSON.parse(outcome.result);
    captured.errors.push(outcome.error!);
    standing.failure = outcome;
    if (outcome.status === 'dlq' || job.lastAttempt) return end((standing.state = 'dead'), outcome.errorType);
    used.failures++;
    return undefined;
  }
}
