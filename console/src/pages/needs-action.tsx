// The list on Overview: one line for each queue that needs action, which unfolds to all its conditions.
import { useId, useLayoutEffect, useState } from 'preact/hooks';
import { count, plural, since, time } from '../lib/format';
import { Card, Loaded, QueueLink, TaskLink } from '../ui/layout';
import { revealClipped } from '../ui/table';
import { ConditionList, labelOf, ReasonBadge, type Condition, type useUrgentConditions } from './conditions';

interface Troubled {
  queue: string;
  worst: Condition;
  others: Condition[];
}

/**
 * Groups the broker's list, which has the worst condition first. Queues with the same level and reason are sorted by
 * name, so that they do not trade places as their numbers change.
 */
function byQueue(conditions: (Condition & { queue: string })[]): Troubled[] {
  const queues = new Map<string, Troubled>();
  for (const { queue, ...condition } of conditions) {
    const known = queues.get(queue);
    if (known) known.others.push(condition);
    else queues.set(queue, { queue, worst: condition, others: [] });
  }
  const kindOf = ({ level, reason }: Condition) => `${level} ${reason}`;
  const kinds = [...new Set(conditions.map(kindOf))];
  const rank = ({ worst }: Troubled) => kinds.indexOf(kindOf(worst));
  return [...queues.values()].sort((a, b) => rank(a) - rank(b) || a.queue.localeCompare(b.queue));
}

/** The openings of the broker's messages that say no more than the badge. */
const RESTATEMENTS = [
  'Work has stalled.',
  'Jobs are being lost.',
  'Jobs keep failing.',
  'The queue is falling behind.',
  'The queue is paused.',
  'Messages are waiting, and no consumer has asked for them in two minutes.',
  'Messages are dead-lettered. They stay there until they are replayed.',
];

/** The reasons whose message lacks the number of messages. */
const UNCOUNTED = ['dead_letters', 'no_consumer', 'no_worker'];

/** The line may be cut off, so it starts with the error. It leaves out what the badge says, and the advice on options. */
function Gist({ reason, message, messages, nextStep, errorType }: Condition) {
  const opening = RESTATEMENTS.find((each) => message.startsWith(each)) ?? '';
  const [rest = ''] = message
    .slice(opening.length)
    .replace(`, usually with ${errorType}`, '')
    .split(' If this is normal,');
  const lead = UNCOUNTED.includes(reason) && messages ? plural(messages, 'message') : errorType;
  return (
    <p onMouseEnter={revealClipped}>
      {lead && [<b>{lead}</b>, ' · ']}
      {rest.trim() || nextStep}
    </p>
  );
}

function QueueRow({ queue, worst, others }: Troubled) {
  const [open, setOpen] = useState(false);
  const id = useId();
  // The button has no handler of its own: its clicks, also those from the keyboard, bubble up to the line.
  const toggle = ({ target }: Event) => !(target as Element).closest('a') && setOpen(!open);
  return (
    <li class="needs-action" data-level={worst.level}>
      <div class="line" onClick={toggle}>
        <button aria-label={`Conditions of ${queue}, ${worst.level}`} aria-expanded={open} aria-controls={id} />
        <span class="names" onMouseEnter={revealClipped}>
          <QueueLink queue={queue} /> {worst.taskName && <TaskLink queue={queue} taskName={worst.taskName} />}
        </span>
        <ReasonBadge {...worst} />
        <Gist {...worst} />
        <small class="others" title={others.map(labelOf).join(', ')}>
          {others.length > 0 && `+${count(others.length)} more`}
        </small>
        {worst.since && (
          <time dateTime={worst.since} title={`Since ${time(worst.since)}`}>
            for {since(worst.since)}
          </time>
        )}
      </div>
      <div id={id}>{open && <ConditionList queue={queue} conditions={[worst, ...others]} />}</div>
    </li>
  );
}

function QueueList({ queues, truncated }: { queues: Troubled[]; truncated: boolean }) {
  // A browser takes the focus from a row that moves to another place in the list.
  const focused = document.activeElement;
  useLayoutEffect(() => {
    if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({ preventScroll: true });
  });
  if (queues.length === 0) return <p class="muted">No queue needs action.</p>;
  const critical = queues.filter(({ worst }) => worst.level === 'critical').length;
  const levels = `${count(critical)} critical, ${count(queues.length - critical)} with warnings`;
  return (
    <Card title="Needs action" note={`${truncated ? 'The worst ' : ''}${plural(queues.length, 'queue')}: ${levels}`}>
      <ul class="troubled">
        {queues.map((each) => (
          <QueueRow key={each.queue} {...each} />
        ))}
      </ul>
    </Card>
  );
}

export function NeedsAction({ report }: { report: ReturnType<typeof useUrgentConditions> }) {
  return (
    <Loaded from={report}>
      {({ conditions, truncated }) => <QueueList queues={byQueue(conditions)} truncated={truncated} />}
    </Loaded>
  );
}
