import { App } from 'queen-broker';

const app = new App();

app.consumer('orders', { group: 'billing' }, (job) => {
  console.log('billing:', job.partition, job.payload.event);
});
app.consumer('orders', { group: 'mail' }, (job) => {
  console.log('mail:', job.partition, job.payload.event);
});

for (const event of ['placed', 'paid']) await app.push('orders', { event }, { partition: 'order-7' });
await app.work({ drain: true });
