import { send } from '../lib/api';
import { time } from '../lib/format';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Badge, QueueLink } from '../ui/layout';

/** Why the guard has returned a split to arm A. */
export interface Stop {
  id: string;
  at: string;
  queue: string | null;
  reason: string | null;
}

interface Props {
  stop: Stop;
  /** The source of arm B. */
  source?: string;
}

export function StopNotice({ stop: { at, queue, reason }, source, serving }: Props & { serving?: string }) {
  return (
    <>
      <p>
        <strong>
          <Badge tone="warn">Stopped</Badge> The guard has stopped {source}
          {queue && [' because of the queue ', <QueueLink queue={queue} />]}
          {reason ? `: ${reason}.` : '.'}
        </strong>
      </p>
      <p class="muted">
        Only {serving} has served since {time(at)}. To try again, correct {source} and reload, or lift the stop.
      </p>
    </>
  );
}

export function LiftStop({ stop, source }: Props) {
  async function lift() {
    await send('DELETE', v1`system/stops/${stop.id}`);
    return `${source} serves again.`;
  }
  return (
    <Action label="Lift the stop" needs="admin" run={lift}>
      <p>{source} serves again on all brokers, unchanged. The experiment discards its results and starts from zero.</p>
    </Action>
  );
}
