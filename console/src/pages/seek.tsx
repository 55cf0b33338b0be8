import { useState } from 'preact/hooks';
import { send } from '../lib/api';
import { groupName, plural, toIso } from '../lib/format';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, type Values } from '../ui/form';

const TARGETS = Object.entries({
  start: 'The beginning: deliver every stored message again',
  end: 'The end: skip every unconsumed message',
  time: 'A point in time',
});

function Target() {
  const [target, setTarget] = useState('');
  return (
    <>
      {TARGETS.map(([value, label]) => (
        <label class="inline">
          <input type="radio" name="target" value={value} required onChange={() => setTarget(value)} />
          {label}
        </label>
      ))}
      {target === 'time' && <Field label="Local time" name="time" type="datetime-local" step={1} required />}
    </>
  );
}

export function Seek({ group, queue, partition }: { group: string; queue: string; partition?: string }) {
  async function run({ target, time }: Values) {
    const url = partition
      ? v1`consumer-groups/${group}/queues/${queue}/partitions/${partition}/seek`
      : v1`consumer-groups/${group}/queues/${queue}/seek`;
    const body = target === 'end' ? { toEnd: true } : { timestamp: toIso(time) ?? new Date(0) };
    const { partitionsUpdated } = await send<{ partitionsUpdated: number }>('POST', url, body);
    return `Moved ${groupName(group)} in ${plural(partitionsUpdated, 'partition')}.`;
  }
  return (
    <Action label={partition ? 'Seek' : 'Seek all partitions'} run={run}>
      <p>
        This ends the leases of <b>{groupName(group)}</b> in <b>{partition ? `${queue} / ${partition}` : queue}</b> and
        moves the group to:
      </p>
      <Target />
    </Action>
  );
}
