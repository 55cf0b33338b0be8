// An application that exports its spans only when it is asked to.
import { BatchSpanProcessor, NodeTracerProvider } from '@opentelemetry/sdk-trace-node';
import { App } from 'queen-broker';
import { emit } from '../emit.mjs';

const exporter = {
  export(spans, done) {
    for (const span of spans)
      emit('span', { trace: span.spanContext().traceId, events: span.events.map(({ name }) => name) });
    done({ code: 0 });
  },
};
new NodeTracerProvider({
  spanProcessors: [new BatchSpanProcessor(exporter, { scheduledDelayMillis: 3_600_000 })],
}).register();
export const app = new App();
app.task('fail', { queue: process.env.QUEUE, retries: 0 }, () => Promise.reject(new Error('no')));
