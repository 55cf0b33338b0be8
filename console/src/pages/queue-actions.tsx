import { send } from '../lib/api';
import { validPayload } from '../lib/json';
import { navigate } from '../lib/router';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Choice, Field, PayloadField, type Values } from '../ui/form';

export function CreateQueue() {
  async function run({ queue }: Values) {
    await send('POST', v1`configure`, { queue, mode: 'merge', options: {} }); // an existing queue keeps its options
    navigate('queue', { queue });
    return `Queue ${queue} is ready.`;
  }
  return (
    <Action label="Create queue" run={run}>
      <Field label="Name" name="queue" required />
    </Action>
  );
}

export function DeleteQueue({ queue }: { queue: string }) {
  async function run() {
    await send('DELETE', v1`resources/queues/${queue}`);
    navigate('queues');
    return `Deleted queue ${queue}.`;
  }
  return (
    <Action label="Delete queue" needs="admin" danger confirm={queue} run={run}>
      <p>This permanently deletes the queue with its messages, dead letters, timers and consumer positions.</p>
    </Action>
  );
}

async function push({ queue, partition, transactionId, payload = '' }: Values) {
  // The payload is inserted as text, because the broker delivers it byte for byte.
  const fields = JSON.stringify({ queue, partition, transactionId: transactionId || undefined }).slice(1, -1);
  const body = `{"items":[{${fields},"payload":${validPayload(payload)}}]}`;
  const [result] = await send<[{ status: string; offset?: number; error?: string }]>('POST', v1`push`, body);
  if (result.status === 'queued') return `Pushed to ${queue} at offset ${result.offset}.`;
  if (result.status === 'buffered') return 'The message is waiting in the disk spool.';
  throw new Error(result.status === 'duplicate' ? 'The partition already has this transaction id.' : result.error);
}

export function PushMessage({ queue }: { queue?: string }) {
  return (
    <Action label="Push message" run={push}>
      <Field label="Queue" name="queue" defaultValue={queue} required />
      <div class="pairs">
        <Field label="Partition" name="partition" placeholder="Default" />
        <Field label="Transaction id" name="transactionId" placeholder="Generated" />
      </div>
      <PayloadField />
    </Action>
  );
}

export type QueueOptions = Record<string, number | boolean | string>;

/** The options that have an effect. */
export const OPTION_LABELS = Object.entries({
  leaseTime: 'Lease (s)',
  dedupWindowSeconds: 'Deduplication window (s)',
  retryLimit: 'Retry limit',
  retryDelay: 'Retry delay (ms)',
  deadLetterQueue: 'Dead letter queue',
  delayedProcessing: 'Delivery delay (s)',
  windowBuffer: 'Window buffer (s)',
  minPopWaitTime: 'Minimum pop wait (ms)',
  encryptionEnabled: 'Encryption',
  retentionEnabled: 'Retention',
  retentionSeconds: 'Retain any message (s)',
  completedRetentionSeconds: 'Retain consumed messages (s)',
  maxWaitTimeSeconds: 'Maximum age (s)',
  ttl: 'Time to live (s)',
});

const ON_OFF = Object.entries({ true: 'On', false: 'Off' });

export function EditOptions({ queue, options }: { queue: string; options: QueueOptions }) {
  async function run(values: Values) {
    // Send only the changes: someone else may be editing other options.
    const changes = Object.entries(values)
      .filter(([name, text]) => text !== String(options[name]))
      .map(
        ([name, text]) =>
          [name, typeof options[name] === 'boolean' ? text === 'true' : text ? Number(text) : null] as const,
      );
    const changed = Object.fromEntries(changes);
    // The broker keeps dead letters if either option is on.
    if ('deadLetterQueue' in changed) changed.dlqAfterMaxRetries = changed.deadLetterQueue;
    await send('POST', v1`configure`, { queue, mode: 'merge', options: changed });
    return `Saved the options of ${queue}.`;
  }
  return (
    <Action label="Change options" run={run}>
      <p>An empty field restores the default. Retention and age limits also delete messages that are already stored.</p>
      <div class="pairs">
        {OPTION_LABELS.map(([name, label]) =>
          typeof options[name] === 'boolean' ? (
            <Choice label={label} name={name} options={ON_OFF} initial={String(options[name])} />
          ) : (
            <Field label={label} name={name} type="number" defaultValue={String(options[name])} />
          ),
        )}
      </div>
    </Action>
  );
}
