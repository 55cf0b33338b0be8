// Commands on all jobs of a queue that match a filter.
import type { ComponentChildren } from 'preact';
import { read } from '../lib/api';
import { count, plural, QUEUE_MODE } from '../lib/format';
import { usePoll } from '../lib/poll';
import { bounded, runBulk, selectionQuery, type Command, type Selection } from '../lib/selection';
import type { State } from '../lib/states';
import { v1, type Params } from '../lib/url';
import { Action, type Progress } from '../ui/dialog';
import { HookWarning } from '../ui/failure';
import { Check, type Values } from '../ui/form';
import { Loaded } from '../ui/layout';
import { canRemove } from './jobs-removal';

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
  scheduled: 'Scheduled tracked jobs, which then run before their time',
});

/**
 * The filter for the retrying messages and dead letters of the selected jobs, tracked or not. There is none if the
 * selection has a field that matches only tracked jobs.
 */
function messageFilter(selection: Selection): Selection | undefined {
  const fields = Object.entries(selection).filter(([name]) => name !== 'state');
  if (fields.some(([name]) => name !== 'taskName')) return undefined;
  return { ...Object.fromEntries(fields), consumerGroup: QUEUE_MODE };
}

function retryCommand({ queue, selection }: Selected, state: string): Command {
  const filter = messageFilter(selection);
  if (filter && state === 'dead') return { url: v1`dlq/replay`, body: { ...filter, queue, toGroup: true } };
  if (filter && state === 'retrying') return { url: v1`resources/queues/${queue}/retrying/run`, body: filter };
  return { url: v1`jobs/${queue}`, body: { ...selection, state, action: 'retry' } };
}

type Amounts = Record<string, { count: number; atLeast?: boolean }>;

/** Counts what `retryCommand` selects in each state. */
async function countRetriable(_: string, { body, signal }: RequestInit): Promise<Amounts> {
  const { queue, selection } = JSON.parse(body as string) as Selected;
  const get = <T,>(url: string, filter: Selection, params: Params) =>
    read<T>(url + selectionQuery(filter, params), { signal });
  const { states } = await get<Counts>(v1`jobs/${queue}`, selection, { count: 'true' });
  const tracked = Object.fromEntries(Object.entries(states).map(([state, n]) => [state, { count: n }]));
  const filter = messageFilter(selection);
  if (!filter) return tracked;
  const [retrying, dead] = await Promise.all([
    get<Amounts[string]>(v1`resources/queues/${queue}/retrying`, filter, { count: 'true' }),
    get<{ total: number; atLeast?: boolean }>(v1`dlq`, filter, { queue, limit: 1 }),
  ]);
  return { ...tracked, retrying, dead: { count: dead.total, atLeast: dead.atLeast } };
}

function RetryChoices({ queue, selection, offered }: Selected & { offered: typeof RETRIABLE }) {
  const body = JSON.stringify({ queue, selection });
  return (
    <Loaded from={usePoll<Amounts>(queue, { load: countRetriable, body, atLeast: Infinity })}>
      {(amounts) => (
        <>
          {offered.map(([state, label]) => (
            <Check name={state} defaultChecked={state !== 'scheduled' || !!selection.state}>
              {label} ({bounded(count(amounts[state]?.count ?? 0), amounts[state]?.atLeast)})
            </Check>
          ))}
          {!!amounts.dead?.count && (selection.state ?? 'dead') === 'dead' && <HookWarning queue={queue} />}
        </>
      )}
    </Loaded>
  );
}

function RetryAll(selected: Selected) {
  const { selection } = selected;
  const offered = RETRIABLE.filter(([state]) => state === (selection.state ?? state));
  function run(chosen: Values, progress: Progress) {
    const commands = Object.keys(chosen).map((state) => retryCommand(selected, state));
    if (commands.length === 0) throw new Error('Choose at least one state.');
    return runBulk(commands, (n) => `Retried ${plural(n, 'job')}`, progress);
  }
  return (
    <Action label="Retry all" unavailable={offered[0] ? undefined : `These jobs are ${selection.state}`} run={run}>
      <p>
        The chosen {messageFilter(selection) ? 'jobs' : 'tracked jobs'} that match the filter become due now. Tracked
        jobs keep their ids, and suspended jobs go on waiting.
      </p>
      <RetryChoices {...selected} offered={offered} />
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
        <p>
          {canRemove(selection)
            ? 'To include untracked jobs, use Remove unfinished.'
            : 'Untracked jobs stay. To remove them, open the tab All and filter only by task or argument.'}
        </p>
      </Action>
      <Action label="Delete all" danger confirm={queue} run={command('delete', 'Deleted')}>
        {matches}
        <p>Those that have finished are permanently deleted, with their results and dead letters.</p>
      </Action>
    </>
  );
}
