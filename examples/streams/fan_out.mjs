import { App } from 'queen-broker';

const app = new App();
app.queue('orders', { maxDeliveries: 10 });

app.consumer('orders', { group: 'billing', retries: 9 }, (job) => {
  console.log('billing:', job.partition, job.payload.event);
});
app.consumer('orders', { group: 'mail', retries: 9 }, (job) => {
  console.log('mail:', job.partition, job.payload.event);
});

for (const event of ['placed', 'paid']) await app.push('orders', { event }, { partition: 'order-7' });
await app.work({ drain: true });
