// Commands on all jobs of a queue that match a filter.
import type { ComponentChildren } from 'preact';
import { count, plural } from '../lib/format';
import { parseArguments, scan } from '../lib/job-search';
import { usePoll } from '../lib/poll';
import { runBulk, selectionQuery, type Selection } from '../lib/selection';
import { v1 } from '../lib/url';
import { Action, type Progress } from '../ui/dialog';
import { HookWarning } from '../ui/failure';
import { Check, type Values } from '../ui/form';
import { Loaded } from '../ui/layout';
import type { State } from './job';

interface Selected {
  queue: string;
  selection: Selection;
}

/** `states` covers the jobs that match the other filters. */
export interface Counts {
  count: number;
  states: Partial<Record<State, number>>;
}

function Counted({ queue, selection, children }: Selected & { children: (counts: Counts) => ComponentChildren }) {
  const url = v1`jobs/${queue}` + selectionQuery(selection, { count: 'true' });
  return <Loaded from={usePoll<Counts>(url, { atLeast: Infinity })}>{children}</Loaded>;
}

/** Retrying jobs come first, so that a dead job that fails again is not retried twice. */
const RETRIABLE = Object.entries({
  retrying: 'Retrying jobs',
  dead: 'Dead jobs',
  scheduled: 'Scheduled jobs, which then run before their time',
});

function RetryAll({ queue, selection }: Selected) {
  const offered = RETRIABLE.filter(([state]) => state === (selection.state ?? state));
  function run(chosen: Values, progress: Progress) {
    const bodies = Object.keys(chosen).map((state) => ({ ...selection, state, action: 'retry' }));
    if (bodies.length === 0) throw new Error('Choose at least one state.');
    const commands = bodies.map((body) => ({ url: v1`jobs/${queue}`, body }));
    return runBulk(commands, (n) => `Retried ${plural(n, 'job')}`, progress);
  }
  return (
    <Action label="Retry all" unavailable={offered[0] ? undefined : `These jobs are ${selection.state}`} run={run}>
      <p>
        The chosen tracked jobs that match the filter become due now, under the same ids. Suspended jobs go on waiting.
      </p>
      <Counted queue={queue} selection={selection}>
        {({ states }) => (
          <>
            {offered.map(([state, label]) => (
              <Check name={state} defaultChecked={state !== 'scheduled' || !!selection.state}>
                {label} ({count(states[state as State] ?? 0)})
              </Check>
            ))}
            {!!states.dead && (selection.state ?? 'dead') === 'dead' && <HookWarning queue={queue} />}
          </>
        )}
      </Counted>
    </Action>
  );
}

export function BulkActions({ queue, selection }: Selected) {
  const url = v1`jobs/${queue}`;
  const matches = (
    <Counted queue={queue} selection={selection}>
      {(found) => (
        <p>
          The filter matches <b>{plural(found.count, 'tracked job')}</b>.
        </p>
      )}
    </Counted>
  );
  const command = (action: string, verb: string) => (_: unknown, progress: Progress) =>
    runBulk([{ url, body: { ...selection, action } }], (n) => `${verb} ${plural(n, 'job')}`, progress);
  return (
    <>
      <RetryAll queue={queue} selection={selection} />
      <Action label="Cancel all" danger confirm={queue} run={command('cancel', 'Cancelled')}>
        {matches}
        <p>Those that have not finished will not start again. A worker may still complete one that it is running.</p>
        <p>For untracked jobs, use Remove waiting.</p>
      </Action>
      <Action label="Delete all" danger confirm={queue} run={command('delete', 'Deleted')}>
        {matches}
        <p>Those that have finished are permanently deleted, with their results and dead letters.</p>
      </Action>
    </>
  );
}

type Removal = Record<'removed' | 'started' | 'scheduled' | 'unreadable', number>;

async function removeMatching(url: string, filter: object, signal?: AbortSignal | null, progress?: Progress) {
  const total: Removal = { removed: 0, started: 0, scheduled: 0, unreadable: 0 };
  for await (const page of scan<Removal>(url, filter, signal)) {
    for (const name of Object.keys(total) as (keyof Removal)[]) total[name] += page[name];
    progress?.report(`Removed ${plural(total.removed, 'job')} so far. Close to stop.`);
    if (progress?.cancelled()) break;
  }
  return total;
}

const countMatching = (url: string, { body, signal }: RequestInit) =>
  removeMatching(url, JSON.parse(body as string) as object, signal);

const describeLeft = ({ started, scheduled, unreadable }: Removal) =>
  `${count(started)} started and ${count(scheduled)} scheduled jobs stay.` +
  (unreadable ? ` ${plural(unreadable, 'job')} could not be read.` : '');

function RemovalCount({ url, filter }: { url: string; filter: object }) {
  const body = JSON.stringify({ ...filter, dryRun: true });
  return (
    <Loaded from={usePoll<Removal>(url, { load: countMatching, body, atLeast: Infinity })}>
      {(found) => (
        <p>
          This removes <b>{plural(found.removed, 'waiting job')}</b>. {describeLeft(found)}
        </p>
      )}
    </Loaded>
  );
}

export function RemoveWaiting({ queue, selection, args = '' }: Selected & { args?: string }) {
  const { taskName, state = 'waiting', ...others } = selection;
  const url = v1`resources/queues/${queue}/remove-matching`;
  const filter = { taskName, args: parseArguments(args) };
  const applies = state === 'waiting' && Object.keys(others).length === 0 && (taskName !== undefined || args);
  async function run(_: Values, progress: Progress) {
    const total = await removeMatching(url, filter, null, progress);
    const rest = progress.cancelled() ? 'The command was stopped.' : describeLeft(total);
    return `Removed ${plural(total.removed, 'job')}. ${rest}`;
  }
  const unavailable = applies ? undefined : 'Filter the waiting jobs only by task or argument';
  return (
    <Action label="Remove waiting" danger confirm={queue} unavailable={unavailable} run={run}>
      <RemovalCount url={url} filter={filter} />
      <p>It applies to tracked and untracked jobs, and runs no failure hook.</p>
    </Action>
  );
}
