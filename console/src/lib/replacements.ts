// Finds the lost workers whose place another worker has taken. They stay listed, but are no reason for alarm.
interface Worker {
  id: string;
  app: string | null;
  state: string;
  startedAt: string | null;
  seenAt: string;
  queues: { name: string }[];
}

const started = ({ startedAt }: Worker) => Date.parse(startedAt ?? '');

const succeeds = (next: Worker, lost: Worker) =>
  next.id !== lost.id &&
  next.app === lost.app &&
  started(next) >= Date.parse(lost.seenAt) &&
  lost.queues.every(({ name }) => next.queues.some((queue) => queue.name === name));

/** A worker replaces at most one other. It may be lost itself, so a series of crashes counts as one lost worker. */
export function replacedIds(workers: Worker[]): Set<string> {
  const free = workers.filter(({ startedAt }) => startedAt).sort((a, b) => started(a) - started(b));
  const lost = workers.filter(({ state }) => state === 'lost');
  const replaced = new Set<string>();
  for (const worker of lost.sort((a, b) => Date.parse(a.seenAt) - Date.parse(b.seenAt))) {
    const index = free.findIndex((next) => succeeds(next, worker));
    if (index < 0) continue;
    free.splice(index, 1);
    replaced.add(worker.id);
  }
  return replaced;
}
