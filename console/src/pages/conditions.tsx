import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { plural, QUEUE_MODE, time } from '../lib/format';
import { usePoll, type Resource } from '../lib/poll';
import { href } from '../lib/router';
import { STATES } from '../lib/states';
import { v1 } from '../lib/url';
import { Badge, Card, GroupLink, Loaded, TaskLink } from '../ui/layout';
import { Evidence, type Findings } from './evidence';
import type { Wait } from './suspended';

export interface Condition {
  reason: string;
  needsAction: boolean;
  level: 'critical' | 'warning' | null;
  group: string | null;
  messages: number | null;
  at: string | null;
  since?: string;
  message: string;
  nextStep: string | null;
  taskName?: string;
  errorType?: string;
  evidence?: Findings;
}

/** A reason that is missing here is shown as the broker names it. */
const LABELS: Record<string, string> = {
  paused: 'Paused',
  maintenance: 'Maintenance',
  frozen: 'Tenant frozen',
  no_consumer: 'No consumer',
  no_worker: 'No worker',
  unknown_task: 'Unknown task',
  code_error: 'Code error',
  declaration_failed: 'Options rejected',
  declaration_conflict: 'Options conflict',
  declaration_waiting: 'Options outdated',
  declaration_differs: 'Options differ',
  weights_ignored: 'Weights ignored',
  source_paused: 'Source paused',
  source_error: 'Source error',
  source_crashed: 'Source crashed',
  source_late: 'Source late',
  source_stuck: 'Source stuck',
  experiment_stopped: 'Experiment stopped',
  crashing: 'Task crashing',
  stalled: 'Stalled',
  jobs_lost: 'Jobs lost',
  hook_dead: 'Hook dead',
  timers_overdue: 'Timers overdue',
  zone_missing: 'Time zone missing',
  falling_behind: 'Falling behind',
  jobs_unread: 'Jobs not read',
  failing: 'Jobs failing',
  locked: 'Locked',
  staged: 'Not relayed',
  rejected: 'Pushes rejected',
  undecryptable: 'Cannot decrypt',
  corrupt: 'Corrupt',
  dropped: 'Dropped',
  expired: 'Expired',
  dead_letters: 'Dead letters',
  messages_unread: 'Messages unread',
  tolerated: 'Waiting for a consumer',
  endpoint_down: 'Endpoint down',
  leased: STATES.running.label,
  backing_off: STATES.retrying.label,
  in_flight_limit: 'In-flight limit',
  limited: 'Limited',
  throttled: 'Throttled',
  delayed: 'Delayed',
  scheduled: STATES.scheduled.label,
};

/** The page to open next for a reason, and the text of its link. */
const PAGES: Record<string, [page: string, text: string]> = {
  no_worker: ['workers', 'Show workers'],
  no_consumer: ['workers', 'Show workers'],
  unknown_task: ['workers', 'Show workers'],
  falling_behind: ['tasks', 'Show tasks'],
  source_error: ['strategies', 'Show strategies'],
  source_crashed: ['strategies', 'Show strategies'],
  source_late: ['strategies', 'Show strategies'],
  source_stuck: ['strategies', 'Show strategies'],
  experiment_stopped: ['strategies', 'Show strategies'],
  crashing: ['jobs', 'Show jobs'],
  code_error: ['jobs', 'Show jobs'],
  dead_letters: ['dead-letters', 'Show dead letters'],
  messages_unread: ['jobs', 'Show jobs'],
  hook_dead: ['dead-letters', 'Show dead hooks'],
  jobs_lost: ['tasks', 'Show tasks'],
  timers_overdue: ['timers', 'Show timers'],
  scheduled: ['timers', 'Show timers'],
};

const TONES = { critical: 'bad', warning: 'warn' } as const;

export const labelOf = ({ reason }: Condition) => LABELS[reason] ?? reason;

export const ReasonBadge = (condition: Condition) => (
  <Badge tone={condition.level ? TONES[condition.level] : undefined}>{labelOf(condition)}</Badge>
);

function Row({ queue, condition }: { queue: string; condition: Condition }) {
  const { reason, level, group, messages, at, since, message, nextStep, taskName, evidence } = condition;
  const [page, text] = PAGES[reason] ?? [];
  const target = {
    queue: reason === 'hook_dead' ? `${queue}$failures` : queue,
    taskName: page === 'jobs' ? taskName : null,
  };
  const details: ComponentChildren[] = [
    level && (level === 'critical' ? 'Critical' : 'Warning'),
    taskName && <TaskLink queue={queue} taskName={taskName} />,
    group !== null && group !== QUEUE_MODE && <GroupLink group={group} queue={queue} />,
    messages !== null && plural(messages, ['failing', 'crashing'].includes(reason) ? 'failure' : 'message'),
  ].filter(Boolean);
  return (
    <li class={level ? 'needs-action' : undefined} data-level={level}>
      <ReasonBadge {...condition} />
      <div>
        <p>{message}</p>
        {evidence && <Evidence queue={queue} findings={evidence} />}
        <span class="muted">
          {nextStep} {page && <a href={href(page, target)}>{text}</a>}
        </span>
      </div>
      <div class="particulars">
        <small>{details.map((detail, index) => [index > 0 && ' · ', detail])}</small>
        {since && <time dateTime={since}>Since {time(since)}</time>}
        {at !== null && at !== since && <time dateTime={at}>Last at {time(at)}</time>}
      </div>
    </li>
  );
}

export function ConditionList({ queue, conditions }: { queue: string; conditions: Condition[] }) {
  return (
    <ul class="conditions">
      {conditions.map((condition) => (
        <Row queue={queue} condition={condition} />
      ))}
    </ul>
  );
}

/** The conditions of all queues that need action, worst first. */
export function useUrgentConditions() {
  type Report = { conditions: (Condition & { queue: string })[]; truncated: boolean; oldestSnapshotSeconds: number };
  return usePoll<Report>(v1`resources/conditions`, { atLeast: 4000 });
}

export interface ConditionReport {
  conditions: Condition[];
  suspended?: Wait[];
  backlogs: { message: string }[];
}

/** The figures of the queue count the messages of these reasons, and one number is enough. */
const withoutTotals = (condition: Condition) =>
  ['leased', 'dead_letters', 'jobs_lost'].includes(condition.reason) ? { ...condition, messages: null } : condition;

/** How many conditions leave room for the charts on a laptop's screen. A list of jobs takes the room of another one. */
const fitting = (conditions: Condition[]) => (conditions.some(({ evidence }) => evidence?.jobs?.length) ? 2 : 3);

/** Why the messages of a queue are not being delivered. The broker lists those that need action first. */
export function Conditions({ queue, report }: { queue: string; report: Resource<ConditionReport> }) {
  const [unfolded, setUnfolded] = useState(false);
  return (
    <Loaded from={report}>
      {({ conditions, backlogs }) => {
        const forecast = backlogs.map(({ message }) => message).join(' ');
        if (conditions.length === 0) return <p class="muted">{forecast || 'Nothing is holding messages back.'}</p>;
        const urgent = conditions.filter(({ needsAction }) => needsAction).length;
        const note = urgent > 0 ? `${plural(urgent, 'condition')} to act on` : 'No action is needed';
        const rest = conditions.slice(fitting(conditions));
        const toggle = rest.length > 0 && (
          <>
            {!unfolded && rest.map((condition) => <ReasonBadge {...condition} />)}
            <button aria-expanded={unfolded} onClick={() => setUnfolded(!unfolded)}>
              {unfolded ? 'Show fewer' : `Show ${rest.length} more`}
            </button>
          </>
        );
        const shown = unfolded ? conditions : conditions.slice(0, fitting(conditions));
        return (
          <Card title="Why messages are not delivered" note={note} actions={toggle}>
            <ConditionList queue={queue} conditions={shown.map(withoutTotals)} />
            {forecast && <footer class="muted">{forecast}</footer>}
          </Card>
        );
      }}
    </Loaded>
  );
}
