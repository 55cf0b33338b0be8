import { useState } from 'preact/hooks';
import { send } from '../lib/api';
import { groupName, plural, toIso } from '../lib/format';
import { usePoll } from '../lib/poll';
import { v1 } from '../lib/url';
import { Action, useGuard } from '../ui/dialog';
import { Field, type Values } from '../ui/form';
import { Loaded } from '../ui/layout';

const TARGETS = Object.entries({
  start: 'The beginning: deliver every stored message again',
  end: 'The end: skip every unconsumed message',
  time: 'A point in time',
});

interface Cursors {
  group: string;
  queue: string;
  partition?: string;
}

interface Effect {
  skipped: number;
  repeated: number;
  taskQueue: boolean;
}

const previewUrl = ({ group, queue }: Cursors) => v1`consumer-groups/${group}/queues/${queue}/seek-preview`;

const position = (target?: string, time?: string) =>
  target === 'end' ? { toEnd: true } : { timestamp: target === 'time' ? toIso(time) : new Date(0) };

const rerunsJobs = ({ repeated, taskQueue }: Effect) => taskQueue && repeated > 0;
const isHarmful = (effect: Effect) => effect.skipped > 0 || rerunsJobs(effect);

function Summary(effect: Effect) {
  const noun = effect.taskQueue ? 'job' : 'message';
  return (
    <p class={isHarmful(effect) ? 'warning' : undefined} role="status">
      This skips <b>{plural(effect.skipped, noun)}</b> and repeats <b>{plural(effect.repeated, noun)}</b>.
      {effect.skipped > 0 && ` The group will not receive the skipped ${noun}s.`}
      {rerunsJobs(effect) && ' Finished jobs will run again.'}
    </p>
  );
}

function Target(cursors: Cursors) {
  const [target, setTarget] = useState('');
  const [time, setTime] = useState('');
  const isChosen = target === 'time' ? !!time : !!target;
  const body = JSON.stringify({ ...position(target, time), partition: cursors.partition });
  const preview = usePoll<Effect>(isChosen ? previewUrl(cursors) : null, { body, atLeast: Infinity });
  useGuard({ blocked: !preview.data, confirm: preview.data && isHarmful(preview.data) ? cursors.queue : undefined });
  return (
    <>
      {TARGETS.map(([value, label]) => (
        <label class="inline">
          <input type="radio" name="target" value={value} required onChange={() => setTarget(value)} />
          {label}
        </label>
      ))}
      {target === 'time' && (
        <Field
          label="Local time"
          name="time"
          type="datetime-local"
          step={1}
          required
          value={time}
          onInput={(event) => setTime(event.currentTarget.value)}
        />
      )}
      {isChosen && <Loaded from={preview}>{(effect) => <Summary {...effect} />}</Loaded>}
    </>
  );
}

export function Seek(cursors: Cursors) {
  const { group, queue, partition } = cursors;
  async function run({ target, time, confirmed }: Values) {
    const body = position(target, time);
    // The preview may be old. It also fails for a deleted group, which the seek would create again.
    const effect = await send<Effect>('POST', previewUrl(cursors), { ...body, partition });
    if (isHarmful(effect) && !confirmed) throw new Error('The queue has changed. Check the new numbers, and confirm.');
    const url = partition
      ? v1`consumer-groups/${group}/queues/${queue}/partitions/${partition}/seek`
      : v1`consumer-groups/${group}/queues/${queue}/seek`;
    const { partitionsUpdated } = await send<{ partitionsUpdated: number }>('POST', url, body);
    return `Moved ${groupName(group)} in ${plural(partitionsUpdated, 'partition')}.`;
  }
  return (
    <Action label={partition ? 'Seek' : 'Seek all partitions'} run={run}>
      <p>
        This ends the leases of <b>{groupName(group)}</b> in <b>{partition ? `${queue} / ${partition}` : queue}</b> and
        moves the group to:
      </p>
      <Target {...cursors} />
    </Action>
  );
}
