// The jobs of a queue by task. An untracked job has no status, so this counts messages, failures and acks.
import { count } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href } from '../lib/router';
import { bounded } from '../lib/selection';
import { STATES } from '../lib/states';
import { query, v1 } from '../lib/url';
import { Card, Loaded, TaskLink } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import { useFailures } from './failures';
import { taskCall } from './job-model';
import { BROWSING, type MessageList } from './messages';
import { useReport } from './tasks';

/** Only a payload names the task of a waiting job, so the newest messages are read. */
const SAMPLE = 200;

function useMessages(queue: string, status: string) {
  const filter = { queue, status, from: new Date(0).toISOString(), limit: SAMPLE };
  const list = usePoll<MessageList>(v1`messages` + query(filter), BROWSING);
  const { messages = [], pagination } = list.data ?? {};
  return {
    ...list,
    tasks: messages.map(({ data }) => taskCall(data)?.task),
    of: (task: string) => messages.filter(({ data }) => taskCall(data)?.task === task),
    atLeast: !!pagination?.next || messages.some(({ payloadAvailable }) => !payloadAvailable),
  };
}

export function JobsByTask({ queue }: { queue: string }) {
  const waiting = useMessages(queue, 'pending');
  const running = useMessages(queue, 'processing');
  const failures = useFailures(queue, Infinity); // like the tabs and the list above it
  const report = useReport(60, queue);
  const { groups = [], atLeast } = failures.data ?? {};
  const { tasks = [] } = report.data ?? {};
  const names = [...waiting.tasks, ...running.tasks, ...[...groups, ...tasks].map(({ taskName }) => taskName)];
  const rows = [...new Set(names)].filter((name) => typeof name === 'string').sort();
  const failed = (task: string, field: 'retrying' | 'deadLetters') =>
    bounded(count(groups.reduce((sum, each) => sum + (each.taskName === task ? each[field] : 0), 0)), atLeast);
  const columns: Column<string>[] = [
    { title: 'Task', cell: (task) => <TaskLink queue={queue} taskName={task} /> },
    {
      title: STATES.waiting.label,
      kind: 'number',
      cell: (task) => bounded(count(waiting.of(task).length), waiting.atLeast),
    },
    { title: 'Of these, retrying', kind: 'number', cell: (task) => failed(task, 'retrying') },
    {
      title: STATES.running.label,
      kind: 'number',
      cell: (task) => bounded(count(running.of(task).length), running.atLeast),
    },
    {
      title: STATES.dead.label,
      kind: 'number',
      cell: (task) => <a href={href('dead-letters', { queue, taskName: task })}>{failed(task, 'deadLetters')}</a>,
    },
    {
      title: 'Completed, last hour',
      kind: 'number',
      cell: (task) => count(tasks.find(({ taskName }) => taskName === task)?.completed ?? 0),
    },
    {
      title: '',
      kind: 'controls',
      cell: (taskName) => <a href={href('jobs', { queue, taskName })}>Show jobs</a>,
    },
  ];
  const parts = [waiting, running, failures, report];
  const all = { data: parts.every(({ data }) => data) || undefined, error: parts.find(({ error }) => error)?.error };
  return (
    <Card title="By task" note="Tracked and untracked jobs, without scheduled and suspended ones">
      <Loaded from={all}>{() => <Table rows={rows} columns={columns} empty="No task has jobs here." />}</Loaded>
    </Card>
  );
}
