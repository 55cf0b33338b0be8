// Extracts from a pop's response what the keeper, the worker's thread for leases and acks, needs for its acks.
//
// Parsing a pop is the largest cost of a short job. The application's thread must parse it anyway, so for a long pop
// that thread calls `summarize` and sends the result. Otherwise the keeper calls it itself.
import { isFirstStart, type PoppedMessage } from '../../jobs/attempt.js';
import type { PopBody, PopRequest, Summary } from './protocol.js';

/**
 * A task name that an ack may report: 1 to 255 characters, without half of a surrogate pair. Any producer can write a
 * payload, and an invalid name in one must not make the broker reject a whole request of acks.
 */
const TASK_NAME = /^\P{Cs}{1,255}$/u;

export function summarize(body: PopBody, request: PopRequest): Summary {
  const { leaseId, messages } = body;
  const { reportsTasks, aliases, ordered } = request;
  const labels: string[] = [];
  const labelIndexes = new Uint32Array(messages.length);
  const offsets = new Float64Array(messages.length);
  const continues = new Uint8Array(messages.length);
  const queuedAt = new Float64Array(messages.length);
  let previousTask: unknown;
  let time = 0;
  messages.forEach((message, index) => {
    const { partitionId, createdAt, data } = message;
    const previous = index > 0 ? messages[index - 1] : undefined;
    const task = reportsTasks && (data as { task?: unknown } | null)?.task;
    // A label is the JSON of an ack's members, without the braces. Consecutive jobs share one if they can.
    if (task !== previousTask || partitionId !== previous?.partitionId) {
      const taskName = typeof task === 'string' && TASK_NAME.test(task) ? (aliases?.get(task) ?? task) : undefined;
      labels.push(JSON.stringify({ partitionId, leaseId, taskName }).slice(1, -1));
      previousTask = task;
    }
    // Consecutive jobs often have the same time, which is then parsed only once.
    if (createdAt !== previous?.createdAt) time = Date.parse(createdAt);
    labelIndexes[index] = labels.length - 1;
    offsets[index] = message.offset;
    // The jobs of a partition are adjacent in a pop. In an ordered queue, each continues the one before it.
    if (ordered && partitionId === previous?.partitionId) continues[index] = 1;
    if (isFirstStart(message)) queuedAt[index] = time;
  });
  return { leaseId, labels, labelIndexes, offsets, continues, queuedAt, gathers: gathersOf(body, request) };
}

/**
 * Returns a 1 for each job whose ack may wait for `gatherMs`, to share a request, or `undefined` if none may. The
 * broker sets `gather` if the queue is busy.
 */
function gathersOf({ gather, limited, messages }: PopBody, request: PopRequest): Uint8Array | undefined {
  // With a limit or with ordering, another job may be able to start only after this ack.
  const holdsUpJobs = limited || request.ordered || request.needsPromptAcks;
  if (!gather || holdsUpJobs) return undefined;
  // A caller may be awaiting a tracked job, which has a `jobId`. A redelivered job may be suspected of a crash already,
  // and a crash during the wait would count against it. On a last delivery, it would make a dead letter.
  const mayWait = (job: PoppedMessage) => job.jobId === undefined && job.deliveryAttempt === 1 && !job.lastDelivery;
  return Uint8Array.from(messages, (message) => Number(mayWait(message)));
}
