// Creates OpenTelemetry spans for enqueues, handlers and steps. The registry uses `tracedEnqueue` and `tracedRun` as
// its built-in middleware, and steps/functions.ts uses `tracedStep`. Without OpenTelemetry, they add nothing.
//
// The OpenTelemetry package is optional, so this file imports only its types. Every copy of its API finds the
// application's SDK in one global object. Reading that object works in ES modules, CommonJS and bundles alike.
import type { Context, ContextManager, Span, SpanKind, TextMapPropagator, TracerProvider } from '@opentelemetry/api';
import { describe, isPostpone, isSuspension, report, typeOf } from '../base/errors.js';
import type { Warn } from '../base/logger.js';
import { within } from '../base/time.js';
import type { Job } from './job.js';
import type { EnqueueMiddleware, RunMiddleware } from './middleware.js';
import type { Operation } from './steps/states.js';
import type { StepJob } from './steps/step-job.js';

/** OpenTelemetry's global object. It has the parts of the SDK that the application has registered. */
interface Registered {
  trace?: TracerProvider;
  context?: ContextManager;
  propagation?: TextMapPropagator<Record<string, unknown>>;
}

/** A job on which `tracedRun` records its trace id, for the worker's log. */
interface TracedJob extends Job {
  traceId?: string;
}

// These four constants repeat values of the OpenTelemetry API, which cannot be imported.
const REGISTERED = Symbol.for('opentelemetry.js.api.1');
const SPAN = Symbol.for('OpenTelemetry Context Key SPAN');
const KINDS: Record<'send' | 'process', SpanKind> = { send: 3, process: 4 }; // PRODUCER and CONSUMER
const STATUS_ERROR = 2;
/** How long a stop waits for the export of spans. A worker's child process must end within 3 s. */
const FLUSH_MS = 2000;

/** Returns OpenTelemetry's global object, or `undefined` if it is not set up or has an unexpected shape. */
function registered(warn?: Warn): Registered | undefined {
  const api = (globalThis as { [REGISTERED]?: Registered })[REGISTERED];
  if (!api?.trace && !api?.propagation) return undefined;
  const { trace, context, propagation } = api;
  const isUsable =
    hasMethods(trace, 'getTracer') &&
    hasMethods(context, 'active', 'with') &&
    hasMethods(propagation, 'inject', 'extract');
  if (isUsable) return api;
  warn?.("OpenTelemetry's global object has changed, so jobs are not traced; a newer queen-broker may support it");
  return undefined;
}

/** Whether a part of the API has these methods, or is not registered. */
function hasMethods<Part>(part: Part | undefined, ...methods: (keyof Part)[]): boolean {
  return !part || methods.every((method) => typeof part[method] === 'function');
}

/**
 * Exports the buffered spans, because a worker's process may exit before a batch processor sends them. The global
 * tracer provider is a proxy, and `getDelegate` returns the SDK's provider behind it.
 */
export async function flushSpans(): Promise<void> {
  type Provider = { getDelegate?(): Provider; forceFlush?(): Promise<void> };
  const provider = (registered()?.trace as Provider | undefined)?.getDelegate?.();
  if (provider?.forceFlush) await within(FLUSH_MS, Promise.allSettled([provider.forceFlush()]));
}

/** Returns middleware that sends a job in a producer span, and adds the trace context and baggage to its headers. */
export function tracedEnqueue(warn: Warn): EnqueueMiddleware | undefined {
  const api = registered(warn);
  if (!api) return undefined;
  return ({ queue, task, options: { id, headers } }, next) =>
    inSpan(api, 'send', { queue, task, id }, api.context?.active() ?? toContext(), (context) => {
      // A header that the program has set itself, such as `traceparent`, is kept.
      api.propagation?.inject(context, headers, { set: (_, name, value) => (headers[name] ??= value) });
      return next();
    });
}

/** Returns middleware that runs a handler in a consumer span, which continues the producer's trace. */
export function tracedRun(warn: Warn): RunMiddleware | undefined {
  const api = registered(warn);
  if (!api) return undefined;
  return (job: TracedJob, next) => {
    // The jobs of a batch come from different traces, so its span starts a new one. `inSpan` links it to them.
    const parent = job.batch ? toContext() : contextOf(api, job);
    const run = (context: Context) => {
      const traceId = (context.getValue(SPAN) as Span | undefined)?.spanContext().traceId;
      // A trace id of zeros means that there is no trace.
      if (/[^0]/.test(traceId ?? '')) job.traceId = traceId;
      return next();
    };
    return inSpan(api, 'process', job, parent, run, job.signal);
  };
}

/** Returns the trace context that the producer has put in a job's headers. */
function contextOf(api: Registered, { headers }: Pick<Job, 'headers'>): Context {
  const get = (_: unknown, name: string) => (typeof headers[name] === 'string' ? headers[name] : undefined);
  return api.propagation?.extract(toContext(), headers, { get, keys: Object.keys }) ?? toContext();
}

/** Wraps a step's function so that each call has a span. A replayed step calls no function, and so has no span. */
export function tracedStep<Value>(job: StepJob, step: Operation, run: () => Value): () => Value | Promise<Value> {
  const { trace, context } = registered() ?? {};
  // The function that lists the calls of `job.children` also comes here. It is not a step, and gets no span.
  if (!trace || !context || step.sort !== 'step') return run;
  return async () => {
    const name = spanName('step', job.task, step.name);
    const attributes = { 'queen.task.name': job.task, 'queen.step.name': step.name };
    const span = trace.getTracer('queen-broker').startSpan(name, { attributes }, context.active());
    try {
      return await context.with(context.active().setValue(SPAN, span), run);
    } catch (error) {
      // A function that has timed out throws an error of its own, such as an `AbortError`. The span names the timeout.
      const cause = step.timeoutError ?? error;
      // An interruption, a `Postpone` and the error with which a task begins to wait are not failures of the step.
      const failed = !job.interruption && !isPostpone(cause) && !isSuspension(cause);
      if (failed) recordError(span, typeOf(cause), describe(cause), report(error));
      throw error;
    } finally {
      span.end();
    }
  };
}

/** Calls `action` in a span with OpenTelemetry's attributes for messaging, and records its error there. */
async function inSpan<Result>(
  api: Registered,
  operation: keyof typeof KINDS,
  { queue, task, id, batch }: Pick<Job, 'queue' | 'task' | 'id' | 'batch'>,
  parent: Context,
  action: (context: Context) => Promise<Result>,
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
  // A span can have only one parent, so the span of a batch has links to the spans of its producers instead.
  const producers = batch?.flatMap((job) => (contextOf(api, job).getValue(SPAN) as Span | undefined) ?? []);
  const links = producers?.map((each) => ({ context: each.spanContext() }));
  const span = tracer?.startSpan(name, { kind: KINDS[operation], attributes, links }, parent);
  const context = span ? parent.setValue(SPAN, span) : parent;
  // A timeout ends the span at once, because the handler may never return.
  signal?.addEventListener('abort', () => {
    if ((signal.reason as { interruption?: string }).interruption !== 'timeout') return;
    recordError(span, 'timeout', 'the job timed out');
    span?.end();
  });
  try {
    return await (api.context ? api.context.with(context, () => action(context)) : action(context));
  } catch (error) {
    const failed = !isPostpone(error) && !signal?.aborted;
    // `_OTHER` is OpenTelemetry's name for an unknown type of error.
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

/**
 * Implements OpenTelemetry's `Context`. Without `values`, the result is a root context, so that a job inherits nothing
 * from the worker or from another job.
 */
function toContext(values: Readonly<Record<symbol, unknown>> = {}): Context {
  return {
    getValue: (key) => values[key],
    setValue: (key, value) => toContext({ ...values, [key]: value }),
    deleteValue: (key) => toContext({ ...values, [key]: undefined }),
  };
}

/**
 * Returns the name of a span, such as `process mail send_receipt`. `detail`, the last part, is the name of the task or
 * the step. `QUEEN_SPAN_NAMES=standard` omits it, because OpenTelemetry's convention keeps the number of names small,
 * and leaves details to attributes.
 */
function spanName(operation: string, subject?: string, detail?: string): string {
  return [operation, subject, process.env.QUEEN_SPAN_NAMES !== 'standard' && detail].filter(Boolean).join(' ');
}
