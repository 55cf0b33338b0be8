import { App } from 'queen-broker';

const app = new App();
const batch = { size: 500 };

app.consumer('readings', { group: 'parse', batch }, (jobs) => {
  for (const job of jobs) job.emit('parsed', { fahrenheit: Number(job.payload) });
});
app.consumer('parsed', { group: 'convert', batch }, (jobs) => {
  for (const job of jobs) job.emit('converted', { ...job.payload, celsius: (job.payload.fahrenheit - 32) / 1.8 });
});
app.consumer('converted', { group: 'check' }, (job) => {
  job.emit('checked', { ...job.payload, frost: job.payload.celsius <= 0 });
});
app.consumer('checked', { group: 'label' }, (job) => {
  job.emit('weather', { ...job.payload, sensor: job.partition });
});

await app.work();
