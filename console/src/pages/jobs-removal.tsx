// Removes the unfinished jobs of a task or with an argument, tracked or not.
import { count, plural } from '../lib/format';
import { parseArguments, scan } from '../lib/job-search';
import { usePoll } from '../lib/poll';
import { href } from '../lib/router';
import type { Selection } from '../lib/selection';
import { STATES } from '../lib/states';
import { v1 } from '../lib/url';
import { Action, type Progress } from '../ui/dialog';
import type { Values } from '../ui/form';
import { Facts, Loaded } from '../ui/layout';

const REMOVABLE = ['waiting', 'scheduled', 'retrying', 'suspended'] as const;
const TOTALS = ['removed', 'cancelled', 'started', 'scheduled', 'unreadable'] as const;

/** `started` and `scheduled` count the matches that stay. */
interface Removal extends Record<(typeof TOTALS)[number], number>, Record<'schedules' | 'paths', string[]> {
  states: Record<(typeof REMOVABLE)[number], number>;
}

function add(total: Removal, page: Removal) {
  for (const name of TOTALS) total[name] += page[name];
  for (const state of REMOVABLE) total.states[state] += page.states[state];
  for (const name of ['schedules', 'paths'] as const) total[name] = [...new Set([...total[name], ...page[name]])];
}

async function removeMatching(url: string, filter: object, signal?: AbortSignal | null, progress?: Progress) {
  const states = { waiting: 0, scheduled: 0, retrying: 0, suspended: 0 };
  const total: Removal = {
    removed: 0,
    cancelled: 0,
    started: 0,
    scheduled: 0,
    unreadable: 0,
    states,
    schedules: [],
    paths: [],
  };
  for await (const page of scan<Removal>(url, filter, signal)) {
    add(total, page);
    progress?.report(`Removed ${plural(total.removed, 'job')} so far. Close to stop.`);
    if (progress?.cancelled()) break;
  }
  return total;
}

const countMatching = (url: string, { body, signal }: RequestInit) =>
  removeMatching(url, JSON.parse(body as string) as object, signal);

const MAX_NAMES = 10;

function firstNames(names: string[]) {
  const shown = [...names].sort().slice(0, MAX_NAMES).join(', ');
  return names.length > MAX_NAMES ? `${shown} and ${count(names.length - MAX_NAMES)} more` : shown;
}

function describeLeft({ started, scheduled, unreadable, schedules }: Removal) {
  const left = [
    started && plural(started, 'running job'),
    scheduled && `${plural(scheduled, 'job')} held back by a delivery delay or a debounce`,
    unreadable && plural(unreadable, 'unreadable job'),
    schedules.length && plural(schedules.length, 'recurring schedule'),
  ].filter(Boolean);
  return left.length > 0 ? `Not removed: ${left.join(', ')}.` : 'No unfinished match stays.';
}

function Summary({ queue, found }: { queue: string; found: Removal }) {
  const { removed, states, cancelled, paths, schedules } = found;
  const counts = Object.fromEntries(REMOVABLE.map((state) => [STATES[state].label, count(states[state])]));
  return (
    <>
      <p>
        This removes <b>{plural(removed, 'job')}</b>, tracked or not, in all of these states:
      </p>
      <Facts items={counts} />
      {paths.length > 0 && (
        <p>
          The arguments match at <b>{firstNames(paths)}</b>.
        </p>
      )}
      <p>
        {cancelled > 0
          ? `Those with saved steps or a parent (${count(cancelled)}) are cancelled, so their failure hooks run.`
          : 'No failure hook runs.'}
      </p>
      <p>{describeLeft(found)}</p>
      {schedules.length > 0 && (
        <p>
          These schedules keep creating jobs until you <a href={href('schedules', { queue })}>pause them</a>:{' '}
          <b>{firstNames(schedules)}</b>
        </p>
      )}
    </>
  );
}

function DryRun({ queue, url, filter }: { queue: string; url: string; filter: object }) {
  const body = JSON.stringify({ ...filter, dryRun: true });
  const counted = usePoll<Removal>(url, { load: countMatching, body, atLeast: Infinity });
  return <Loaded from={counted}>{(found) => <Summary queue={queue} found={found} />}</Loaded>;
}

export function canRemove({ taskName, state, ...others }: Selection, args = '') {
  const showsRemovable = !state || REMOVABLE.some((each) => each === state);
  return showsRemovable && Object.keys(others).length === 0 && (taskName !== undefined || args !== '');
}

export function RemoveUnfinished({
  queue,
  selection,
  args = '',
}: {
  queue: string;
  selection: Selection;
  args?: string;
}) {
  const url = v1`resources/queues/${queue}/remove-matching`;
  const filter = { taskName: selection.taskName, args: parseArguments(args), unfinished: true };
  async function run(_: Values, progress: Progress) {
    const total = await removeMatching(url, filter, null, progress);
    const rest = progress.cancelled() ? 'The command was stopped.' : describeLeft(total);
    return `Removed ${plural(total.removed, 'job')}. ${rest}`;
  }
  const unavailable = canRemove(selection, args) ? undefined : 'Open the tab All and filter only by task or argument';
  return (
    <Action label="Remove unfinished" danger confirm={queue} unavailable={unavailable} run={run}>
      <DryRun queue={queue} url={url} filter={filter} />
    </Action>
  );
}
