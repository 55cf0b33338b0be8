// The API finds a transaction id within one partition, so the search tries each partition in turn.
import { isNotFound, send } from '../lib/api';
import { count } from '../lib/format';
import { navigate } from '../lib/router';
import { query, v1 } from '../lib/url';
import { Action, type Progress } from '../ui/dialog';
import { Field, type Values } from '../ui/form';
import type { SearchResult } from '../ui/search-table';

/** The largest page of the API. A queue with more partitions needs the name of one. */
const MAX_PARTITIONS = 1000;

async function partitionsToSearch(queue: string, name: string) {
  for (let offset = 0; ; offset += MAX_PARTITIONS) {
    const url = v1`resources/search/partitions` + query({ queue, q: name, offset, limit: MAX_PARTITIONS });
    const { rows, total } = await send<SearchResult<{ id: string; name: string }>>('GET', url);
    if (!name && total > rows.length) throw new Error(`The queue has ${count(total)} partitions. Name one of them.`);
    if (!name) return rows;
    const exact = rows.find((row) => row.name === name);
    if (exact) return [exact];
    if (offset + MAX_PARTITIONS >= total) throw new Error('The queue has no such partition.');
  }
}

async function find({ queue = '', partition = '', transactionId = '' }: Values, { report, cancelled }: Progress) {
  const partitions = await partitionsToSearch(queue, partition);
  for (const [index, { id, name }] of partitions.entries()) {
    report(`Searching partition ${count(index + 1)} of ${count(partitions.length)}. Close to stop.`);
    const found = await send('GET', v1`messages/${id}/${transactionId}`).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
    });
    if (cancelled()) return 'Stopped the search.';
    if (found) {
      navigate('message', { partitionId: id, transactionId });
      return `Found the message in partition ${name}.`;
    }
  }
  throw new Error('No stored message has this transaction id.');
}

export function FindMessage({ queue, partition }: { queue?: string; partition?: string }) {
  return (
    <Action label="Find by id" needs="read-only" run={find}>
      <Field label="Transaction id" name="transactionId" required />
      <div class="pairs">
        <Field label="Queue" name="queue" defaultValue={queue} required />
        <Field label="Partition" name="partition" defaultValue={partition} placeholder="Any" />
      </div>
    </Action>
  );
}
