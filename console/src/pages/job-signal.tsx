// The dialog that sends a signal to a job.
import { send } from '../lib/api';
import { validPayload } from '../lib/json';
import { usePoll } from '../lib/poll';
import type { State } from '../lib/states';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, type Values } from '../ui/form';
import { Loaded } from '../ui/layout';
import { awaitedSignals, historyUrl, type JobWithHistory } from './job-history';
import type { JobName } from './job-model';

const describe = (awaited: string[]) => `The job waits for ${awaited.join(' or ') || 'no signal'}.`;

/** Fills in the name only if there is no choice, because "approved" and "rejected" may both be awaited. */
function SignalName({ job }: { job: JobName }) {
  return (
    <Loaded from={usePoll<JobWithHistory>(historyUrl(job), { atLeast: Infinity })}>
      {(current) => {
        const awaited = awaitedSignals(current);
        const help = describe(awaited);
        return <Field label="Name" help={help} name="name" defaultValue={awaited[1] ? '' : awaited[0]} required />;
      }}
    </Loaded>
  );
}

export function SendSignal({ job }: { job: JobName & { state: State } }) {
  const { queue, jobId, state } = job;
  async function run({ name, value }: Values) {
    if (!name) throw new Error('Give the name of the signal.');
    const body = `{"value":${validPayload(value || 'null', 'value')}}`;
    const before = await send<JobWithHistory>('GET', historyUrl(job));
    const { stored } = await send<{ stored: boolean }>('POST', v1`jobs/${queue}/${jobId}/signals/${name}`, body);
    if (!stored) throw new Error('The job already has this signal, or its wait has timed out.');
    const awaited = awaitedSignals(before);
    const endsSleep = before.history.rows.some((row) => row.name === name && row.state === 'sleeping');
    if (endsSleep || awaited.includes(name)) return 'Sent the signal.';
    return `Stored the signal, but no wait expects it yet. ${describe(awaited)}`;
  }
  const ended = ['completed', 'cancelled', 'removed'].includes(state);
  return (
    <Action label="Send signal" unavailable={ended ? `The job is ${state}` : undefined} run={run}>
      <p>
        The job <b>{jobId}</b> continues if it waits for this name. Otherwise the value is kept until it does.
      </p>
      <SignalName job={job} />
      <Field label="Value (JSON)" name="value" placeholder="null" />
    </Action>
  );
}
