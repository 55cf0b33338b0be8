// The broker creates a queue on first use. A form must not do so for a mistyped name or a deleted queue.
import { ApiError, isNotFound, send } from './api';
import { v1 } from './url';

/** Throws unless the queue exists. `advice` ends the message, which a dialog shows at its field `queue`. */
export async function requireQueue(queue: string, advice = '') {
  await send('GET', v1`resources/queues/${queue}/options`).catch((error: unknown) => {
    throw isNotFound(error) ? new ApiError(404, `Queue not found. ${advice}`.trim(), ['queue']) : error;
  });
}

/** Changes some options of an existing queue. */
export async function configure(queue: string, options: object) {
  await requireQueue(queue);
  await send('POST', v1`configure`, { queue, mode: 'merge', options });
}
