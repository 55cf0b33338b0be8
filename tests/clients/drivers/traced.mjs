// traced.mjs URL QUEUE: enqueues three jobs in a span, runs them, and prints all spans as JSON.
import { once } from 'node:events';
import { context, propagation } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { App, PermanentError } from 'queen-broker';

const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
provider.register();
const tracer = provider.getTracer('application');

const [url, queue] = process.argv.slice(2);
const app = new App(url, { logger: { info() {}, warn() {}, error() {} } });
const stop = new AbortController();
const task = app.task('step', { queue, timeoutMs: 2000, track: true }, async (_, job) => {
  const { id, signal } = job;
  await Promise.resolve(); // the context must survive an await
  const inside = () => tracer.startSpan(`inside ${propagation.getActiveBaggage().getEntry('user').value}`).end();
  if (id === 'good') return job.step('charge', inside);
  if (id === 'bad') await job.step('fail', () => Promise.reject(new PermanentError('step is hopeless')));
  stop.abort();
  await once(signal, 'abort');
});

async function main() {
  const baggage = propagation.setBaggage(context.active(), propagation.createBaggage({ user: { value: 'ada' } }));
  await tracer.startActiveSpan('request', {}, baggage, async (span) => {
    for (const id of ['good', 'bad', 'slow']) await task.enqueue({}, { id });
    span.end();
  });
  await app.work({ concurrency: 1, signal: stop.signal });

  await provider.forceFlush();
  const spans = exporter.getFinishedSpans().map((span) => ({
    name: span.name,
    kind: span.kind,
    attributes: span.attributes,
    id: span.spanContext().spanId,
    parent: span.parentSpanContext?.spanId,
    error: span.status.message,
  }));
  console.log(JSON.stringify(spans));
}

void main(); // a CommonJS bundle cannot have a top-level await
