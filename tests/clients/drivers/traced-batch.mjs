// Runs a batch that emits a message, and prints its spans as JSON.
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { App } from 'queen-broker';
import { capture } from 'queen-broker/testing';

const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
provider.register();

const app = new App();
app.consumer('in', { batch: { size: 2 } }, ([first]) => first.emit('out', 0));
const recorder = capture(app);
for (const n of [0, 1]) await app.push('in', n);
await recorder.run();
await provider.forceFlush();
const spans = exporter.getFinishedSpans();
const nameOf = (context) => spans.find((span) => span.spanContext().spanId === context?.spanId)?.name;
const rows = spans.map((span) => [
  span.name,
  nameOf(span.parentSpanContext),
  span.links.map((each) => nameOf(each.context)),
]);
console.log(JSON.stringify(rows));
