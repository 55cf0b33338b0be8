// traced.mjs URL QUEUE: enqueues two jobs in a span, runs them, and prints all spans as JSON.
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { App, PermanentError } from 'queen-broker';

const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
provider.register();
const tracer = provider.getTracer('application');

const [url, queue] = process.argv.slice(2);
const app = new App(url);
const stop = new AbortController();
const task = app.task('step', { queue }, async ({ fails }) => {
  await Promise.resolve(); // the context must survive an await
  if (!fails) return tracer.startSpan('inside').end();
  stop.abort();
  throw new PermanentError('step is hopeless');
});

await tracer.startActiveSpan('request', async (span) => {
  await task.enqueue({ fails: false }, { id: 'good' });
  await task.enqueue({ fails: true }, { id: 'bad' });
  span.end();
});
await app.work({ concurrency: 1, signal: stop.signal });

await provider.forceFlush();
const spans = exporter.getFinishedSpans().map((span) => ({
  name: span.name,
  job: span.attributes['messaging.message.id'],
  id: span.spanContext().spanId,
  trace: span.spanContext().traceId,
  parent: span.parentSpanContext?.spanId,
  error: span.status.message,
}));
console.log(JSON.stringify(spans));
