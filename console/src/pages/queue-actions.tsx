import { send } from '../lib/api';
import { requireQueue } from '../lib/existing-queue';
import { plural, seconds } from '../lib/format';
import { validHeaders, validPayload, withVerbatim } from '../lib/json';
import { navigate } from '../lib/router';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Check, Field, HeadersField, JobFields, jobValues, milliseconds, PayloadField, type Values } from '../ui/form';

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

export function PauseQueue({ queue, paused }: { queue: string; paused: boolean }) {
  async function run() {
    await send('POST', v1`resources/queues/${queue}/${paused ? 'resume' : 'pause'}`);
    return `${paused ? 'Resumed' : 'Paused'} queue ${queue}.`;
  }
  return (
    <Action label={paused ? 'Resume' : 'Pause'} run={run}>
      <p>
        {paused
          ? 'Consumers receive the messages of this queue again.'
          : 'Consumers receive nothing from this queue until you resume it. Pushes and acks continue.'}
      </p>
    </Action>
  );
}

export function PurgeQueue({ queue }: { queue: string }) {
  async function run() {
    const { purged } = await send<{ purged: number }>('POST', v1`resources/queues/${queue}/purge`);
    return `Purged ${plural(purged, 'message')} from ${queue}.`;
  }
  return (
    <Action label="Purge" needs="admin" danger confirm={queue} run={run}>
      <p>
        This permanently deletes the messages of the queue for all groups, including running and delayed ones. Its
        options, groups and dead letters stay.
      </p>
    </Action>
  );
}

/** The result has the offset of the original only if the transaction id is that of an appended message. */
function duplicateReason({ jobId, transactionId, delay }: Values, offset?: number) {
  if (!jobId || offset != null) return 'The partition already has this transaction id.';
  return transactionId && Number(delay)
    ? 'The partition already has this transaction id, or an unfinished job has this job id.'
    : 'An unfinished job already has this job id.';
}

export const MayCreateQueue = () => <Check name="create">Create a missing queue</Check>;

/** Checks the field `queue` of a form that has MayCreateQueue. */
export async function checkQueue({ queue = '', create }: Values) {
  if (!create) await requireQueue(queue, 'Correct the name, or choose to create it.');
}

async function push(values: Values) {
  const { queue, partition, transactionId, delay, headers, payload = '' } = values;
  const delayMs = milliseconds(delay) || undefined;
  const item = withVerbatim(
    { queue, partition, transactionId: transactionId || undefined, delayMs, ...jobValues(values) },
    { payload: validPayload(payload), headers: validHeaders(headers) },
  );
  await checkQueue(values);
  type Result = { status: string; offset?: number; error?: string };
  const [result] = await send<[Result]>('POST', v1`push`, `{"items":[${item}]}`);
  if (result.status === 'queued' && delayMs) return `The message waits as a timer for ${seconds(delayMs / 1000)}.`;
  if (result.status === 'queued') return `Pushed to ${queue} at offset ${result.offset}.`;
  if (result.status === 'buffered') return 'The message is waiting in the disk spool.';
  throw new Error(result.status === 'duplicate' ? duplicateReason(values, result.offset) : result.error);
}

export function PushMessage({ queue }: { queue?: string }) {
  return (
    <Action label="Push message" run={push}>
      <div class="pairs">
        <Field label="Queue" name="queue" defaultValue={queue} required />
        <Field label="Partition" name="partition" placeholder="Default" />
        <Field label="Transaction id" name="transactionId" placeholder="Generated" />
        <Field label="Delay (s)" name="delay" type="number" min={0} step="any" placeholder="None" />
        <JobFields />
      </div>
      <HeadersField />
      <PayloadField />
      <MayCreateQueue />
    </Action>
  );
}
