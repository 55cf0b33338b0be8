// Enqueues a job for each address: producer.mjs ADDRESS...
import { welcome } from './tasks.mjs';

for (const to of process.argv.slice(2)) {
  const receipt = await welcome.enqueue({ to }, { id: `welcome:${to}` });
  console.log(receipt.duplicate ? 'duplicate' : 'queued', receipt.id);
}
