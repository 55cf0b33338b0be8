// Pushes one more event of an order, and consumes all of them in sequence as the group "audit".
import { App } from 'queen-broker';

const app = new App({ name: 'orders' });

app.consumer('orders', { group: 'audit' }, (job) => console.log('audit:', job.partition, job.payload.event));

await app.push('orders', { event: 'shipped' }, { partition: 'order-7' });
await app.work({ drain: true });
