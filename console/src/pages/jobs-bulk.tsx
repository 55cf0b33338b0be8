// Commands on all jobs of a queue that match a filter.
import type { ComponentChildren } from 'preact';
import { count, plural } from '../lib/format';
import { usePoll } from '../lib/poll';
import { runBulk, selectionQuery, type Selection } from '../lib/selection';
import type { State } from '../lib/states';
import { v1 } from '../lib/url';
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
