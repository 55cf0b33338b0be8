// The suspended jobs, by task and by what they wait for. They raise no condition, although they may be stuck.
import { NONE, plural, since } from '../lib/format';
import { href } from '../lib/router';
import { UNNAMED } from '../lib/selection';
import { Card, QueueLink, TaskLink } from '../ui/layout';
import { Table, type Column } from '../ui/table';

const KINDS = { signal: 'Signal', sleep: 'Sleep', children: 'Children', retry: 'Step retry' };

export interface Wait {
  queue: string;
  taskName: string | null;
  kind: keyof typeof KINDS;
  /** Null stands for the names that have no row of their own. */
  waitsFor: string | null;
  jobs: number;
  oldestAt: string;
}

const columns: Column<Wait>[] = [
  { title: 'Task', cell: ({ queue, taskName }) => (taskName ? <TaskLink queue={queue} taskName={taskName} /> : NONE) },
  { title: 'Queue', kind: 'name', cell: ({ queue }) => <QueueLink queue={queue} /> },
  { title: 'Kind', cell: ({ kind }) => KINDS[kind] },
  { title: 'Waits for', kind: 'fill', cell: ({ waitsFor }) => waitsFor ?? <span class="muted">Other names</span> },
  {
    title: 'Jobs',
    kind: 'number',
    cell: ({ queue, taskName, waitsFor, jobs }) => (
      <a href={href('jobs', { queue, state: 'suspended', taskName: taskName ?? UNNAMED, waitsFor })}>
        {plural(jobs, 'job')}
      </a>
    ),
  },
  { title: 'Oldest', kind: 'number', cell: ({ oldestAt }) => since(oldestAt) },
];

export function SuspendedJobs({ waits = [], limit = Infinity }: { waits?: Wait[]; limit?: number }) {
  if (waits.length === 0) return null;
  return (
    <Card
      title="Suspended jobs"
      note="Largest group first"
      actions={waits.length > limit && <a href={href('tasks')}>Show all</a>}
    >
      <Table rows={waits.slice(0, limit)} columns={columns} empty="" />
    </Card>
  );
}
