// OpenTelemetry as middleware. Every copy of its API finds the application's SDK in one global object. Reading that
// object instead of importing the optional package works in ES modules, CommonJS and bundles alike.
import type { Context, ContextManager, Span, SpanKind, TextMapPropagator, TracerProvider } from '@opentelemetry/api';
import { describe, isPostpone, isSuspension, report, typeOf } from '../base/errors.js';
import type { Warn } from '../base/logger.js';
import { changedName } from '../base/private-names.js';
import { within } from '../base/time.js';
import type { Job } from './job.js';
import type { EnqueueMiddleware, RunMiddleware } from './middleware.js';
import type { Operation } from './steps/states.js';
import type { StepJob } from './steps/step-job.js';

interface Registered {
  trace?: TracerProvider;
  context?: ContextManager;
  propagation?: TextMapPropagator<Record<string, unknown>>;
}

interface TracedJob extends Job {
  traceId?: string;
}

const REGISTERED = Symbol.for('opentelemetry.js.api.1');
const SPAN = Symbol.for('OpenTelemetry Context Key SPAN');
const KINDS: Record<'send' | 'process', SpanKind> = { send: 3, process: 4 };
const STATUS_ERROR = 2;
/** A child process must end within 3 s. */
const FLUSH_MS = 2000;

function registered(warn?: Warn): Registered | undefined {
  const api = (globalThis as { [REGISTERED]?: Registered })[REGISTERED];
  if (!api?.trace && !api?.propagation) return undefined;
  const { trace, context, propagation } = api;
  const isUsable =
    fits(trace, 'getTracer') && fits(context, 'active', 'with') && fits(propagation, 'inject', 'extract');
  if (isUsable) return api;
  warn?.(changedName("OpenTelemetry's global object", 'jobs are not traced'));
  return undefined;
}

/** Whether a part of the API has these methods, or is not registered. */
function fits<Part>(part: Part | undefined, ...methods: (keyof Part)[]): boolean {
  return !part || methods.every((method) => typeof part[method] === 'function');
}

/** A worker's process may exit before a batch processor exports its spans. The API hides the SDK behind a proxy. */
export async function flushSpans(): Promise<void> {
  type Provider = { getDelegate?(): Provider; forceFlush?(): Promise<void> };
  const provider = (registered()?.trace as Provider | undefined)?.getDelegate?.();
  if (provider?.forceFlush) await within(FLUSH_MS, Promise.allSettled([provider.forceFlush()]));
}

/** Sends a job in a producer span, and adds the trace context and baggage to its headers. */
export function tracedEnqueue(warn: Warn): EnqueueMiddleware | undefined {
  const api = registered(warn);
  if (!api) return undefined;
  return ({ queue, task, options: { id, headers } }, next) =>
    inSpan(api, 'send', { queue, task, id }, api.context?.active() ?? toContext(), (context) => {
      api.propagation?.inject(context, headers, { set: (_, name, value) => (headers[name] ??= value) });
      return next();
    });
}

/** Runs a handler in a consumer span that continues the producer's trace. */
export function tracedRun(warn: Warn): RunMiddleware | undefined {
  const api = registered(warn);
  if (!api) return undefined;
  return (job: TracedJob, next) => {
    const parent = job.batch ? toContext() : contextOf(api, job);
    const run = (context: Context) => {
      const traceId = (context.getValue(SPAN) as Span | undefined)?.spanContext().traceId;
      if (/[^0]/.test(traceId ?? '')) job.traceId = traceId;
      return next();
    };
    return inSpan(api, 'process', job, parent, run, job.signal);
  };
}

function contextOf(api: Registered, { headers }: Pick<Job, 'headers'>): Context {
  const get = (_: unknown, name: string) => (typeof headers[name] === 'string' ? headers[name] : undefined);
  return api.propagation?.extract(toContext(), headers, { get, keys: Object.keys }) ?? toContext();
}

/** Encloses one call of a step's function. A replay makes no call, and has no span. */
export function tracedStep<Value>(job: StepJob, step: Operation, run: () => Value): () => Value | Promise<Value> {
  const { trace, context } = registered() ?? {};
  if (!trace || !context || step.sort !== 'step') return run;
  return async () => {
    const name = spanName('step', job.task, step.name);
    const attributes = { 'queen.task.name': job.task, 'queen.step.name': step.name };
    const span = trace.getTracer('queen-broker').startSpan(name, { attributes }, context.active());
    try {
      return await context.with(context.active().setValue(SPAN, span), run);
    } catch (error) {
      const cause = step.timeoutError ?? error;
      const failed = !job.interruption && !isPostpone(cause) && !isSuspension(cause);
      if (failed) recordError(span, typeOf(cause), describe(cause), report(error));
      throw error;
    } finally {
      span.end();
    }
  };
}

async function inSpan<Result>(
  api: Registered,
  operation: keyof typeof KINDS,
  { queue, task, id, batch }: Pick<Job, 'queue' | 'task' | 'id' | 'batch'>,
  parent: Context,
  step: (context: Context) => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  const attributes = {
    'messaging.system': 'queen',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': queue,
    ...(batch ? { 'messaging.batch.message_count': batch.length } : { 'messaging.message.id': id }),
    ...(task !== undefined && { 'queen.task.name': task }),
  };
  const tracer = api.trace?.getTracer('queen-broker');
  const name = spanName(operation, queue, task);
  // A span has one parent, so that of a batch links to its producers instead.
  const producers = batch?.flatMap((job) => (contextOf(api, job).getValue(SPAN) as Span | undefined) ?? []);
  const links = producers?.map((each) => ({ context: each.spanContext() }));
  const span = tracer?.startSpan(name, { kind: KINDS[operation], attributes, links }, parent);
  const context = span ? parent.setValue(SPAN, span) : parent;
  // A handler that has timed out may never return.
  signal?.addEventListener('abort', () => {
    if ((signal.reason as { interruption?: string }).interruption !== 'timeout') return;
    recordError(span, 'timeout', 'the job timed out');
    span?.end();
  });
  try {
    return await (api.context ? api.context.with(context, () => step(context)) : step(context));
  } catch (error) {
    const failed = !isPostpone(error) && !signal?.aborted;
    if (failed) recordError(span, (Object(error) as Error).name ?? '_OTHER', describe(error), report(error));
    throw error;
  } finally {
    if (span?.isRecording()) span.end();
  }
}

function recordError(span: Span | undefined, type: string, message: string, stack?: string): void {
  if (!span?.isRecording()) return;
  span.setAttribute('error.type', type).setStatus({ code: STATUS_ERROR, message });
  span.recordException({ name: type, message, stack });
}

/** Without `values`, this is a root context: a job inherits nothing from the worker or from another job. */
function toContext(values: Readonly<Record<symbol, unknown>> = {}): Context {
  return {
    getValue: (key) => values[key],
    setValue: (key, value) => toContext({ ...values, [key]: value }),
    deleteValue: (key) => toContext({ ...values, [key]: undefined }),
  };
}

/** OpenTelemetry's convention has few distinct names, and leaves the detail to attributes. */
function spanName(operation: string, subject?: string, detail?: string): string {
  return [operation, subject, process.env.QUEEN_SPAN_NAMES !== 'standard' && detail].filter(Boolean).join(' ');
}
