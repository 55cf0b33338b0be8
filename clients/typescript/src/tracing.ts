// Carries trace context in a message's headers, if the application has OpenTelemetry's API.
import { createRequire } from 'node:module';
import type * as OpenTelemetry from '@opentelemetry/api';
import { describe, Postpone } from './errors.js';
import type { Job } from './job.js';

const api = load();

function load(): typeof OpenTelemetry | undefined {
  try {
    return createRequire(import.meta.url)('@opentelemetry/api') as typeof OpenTelemetry;
  } catch {
    return undefined; // it is an optional peer dependency
  }
}

/** Returns `headers` with the caller's trace context, or `undefined` if there is neither. */
export function withTraceContext(headers?: Record<string, unknown>): Record<string, unknown> | undefined {
  const context = {};
  api?.propagation.inject(api.context.active(), context);
  return Object.keys(context).length > 0 ? { ...context, ...headers } : headers;
}

/** Calls `handler` in a span that continues the producer's trace. */
export function traced(job: Job, handler: (job: Job) => unknown): unknown {
  if (!api) return handler(job);
  const parent = api.propagation.extract(api.ROOT_CONTEXT, job.headers);
  const options = {
    kind: api.SpanKind.CONSUMER,
    attributes: {
      'messaging.system': 'queen',
      'messaging.destination.name': job.queue,
      'messaging.message.id': job.id,
    },
  };
  return api.trace.getTracer('queen-broker').startActiveSpan(`process ${job.queue}`, options, parent, async (span) => {
    try {
      return await handler(job);
    } catch (error) {
      if (!(error instanceof Postpone)) span.setStatus({ code: api.SpanStatusCode.ERROR, message: describe(error) });
      throw error;
    } finally {
      span.end();
    }
  });
}
