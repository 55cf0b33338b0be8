// The dialog that sends a signal to a job.
import { send } from '../lib/api';
import { validPayload } from '../lib/json';
import type { State } from '../lib/states';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, type Values } from '../ui/form';
import { Loaded } from '../ui/layout';
import type { JobName } from './job-model';
import { useSteps } from './step-listing';

/** Fills in the name only if there is no choice, because "approved" and "rejected" may both be awaited. */
function SignalName({ job }: { job: JobName }) {
  return (
    <Loaded from={useSteps(job)}>
      {({ pending }) => {
        const awaited = [...new Set(pending.flatMap(({ kind, signals = [] }) => (kind === 'wait' ? signals : [])))];
        const help = awaited.length > 0 ? `The job waits for ${awaited.join(' or ')}.` : 'The job waits for no signal.';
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
    const { stored } = await send<{ stored: boolean }>('POST', v1`jobs/${queue}/${jobId}/signals/${name}`, body);
    if (!stored) throw new Error('The job already has this signal, or its wait has timed out.');
    return 'Sent the signal.';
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
