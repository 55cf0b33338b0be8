// Processes four jobs at a time. With --drain, it exits when none has arrived for a second.
import { call } from './broker.mjs';

async function sendMail(job) {
  if (!job.to.includes('@')) throw new Error(`${job.to} is not an address`);
  console.log('sent to', job.to);
}

async function work(drain) {
  for (;;) {
    const batch = await call(`pop/queue/mail?batch=1&wait=true&timeout=${drain ? 1000 : 30000}`);
    if (!batch) {
      if (drain) return;
      continue;
    }
    const [{ data, partitionId, offset, leaseId }] = batch.messages;
    const outcome = await sendMail(data).then(
      () => ({ status: 'completed' }),
      (error) => ({ status: 'failed', error: error.message }),
    );
    const [result] = await call('ack', { partitionId, offset, leaseId, ...outcome });
    if (!result.success) console.error('ack rejected:', result.error);
  }
}

for (let i = 0; i < 4; i += 1) work(process.argv.includes('--drain'));
