// Pushes one job for each address: producer.mjs ADDRESS...
import { call } from './broker.mjs';

async function produce(addresses) {
  const items = addresses.map((to) => ({ queue: 'mail', payload: { to }, transactionId: `welcome:${to}` }));
  for (const result of await call('push', { items })) {
    if (['error', 'failed'].includes(result.status)) {
      throw new Error(`${result.transaction_id}: ${result.error}`);
    }
    console.log(result.status, result.transaction_id);
  }
}

produce(process.argv.slice(2));
