// What an operator can do to one tracked job.
import { isNotFound, send } from '../lib/api';
import { plural } from '../lib/format';
import { navigate } from '../lib/router';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Check, Field, type Values } from '../ui/form';
import type { JobWithHistory } from './job-history';
import { stateOf, UNFINISHED, type JobDetail } from './job-model';
import { SendSignal } from './job-signal';
import { StepsToForget } from './steps-to-forget';

export function FindJob({ queue }: { queue: string }) {
  async function run({ jobId = '' }: Values) {
    await send('GET', v1`jobs/${queue}/${jobId}`).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
      throw new Error('The queue has no job with this id. A finished job is kept only for a limited time.');
    });
    navigate('job', { queue, jobId });
    return '';
  }
  return (
    <Action label="Find job" needs="read-only" run={run}>
      <Field label="Job id" name="jobId" required />
    </Action>
  );
}

function Retry({ job }: { job: JobWithHistory }) {
  const { queue, jobId, children, compensation, givenUpBy } = job;
  const isPostponed = job.state === 'waiting' && !!job.runAt;
  const retriesStep = job.suspended && job.history.rows.some((row) => row.kind === 'step' && row.state === 'retrying');
  const state = retriesStep || isPostponed ? 'retrying' : stateOf(job);
  const undoing =
    compensation === 'compensating' && job.hookState !== 'dead' ? 'A failure hook is undoing its steps' : undefined;
  const obstacle = job.hasDeadLetter === false ? 'The job has no dead letter, so nothing can run it again' : undoing;
  async function run(values: Values) {
    const forget = Object.entries(values).flatMap(([field, name]) => (field.startsWith('forget') ? [name] : []));
    const flags = ['children', 'restart', 'force'].filter((name) => values[name]);
    const repair = { forget, ...Object.fromEntries(flags.map((name) => [name, true])) };
    await send('POST', v1`jobs/${queue}/${jobId}/retry`, repair);
    if (values.restart) return 'The job forgot everything, and is due now.';
    return forget.length > 0
      ? `The job forgot ${plural(forget.length, 'step')}, and is due now.`
      : 'The job is due now.';
  }
  return (
    <Action
      label={state === 'scheduled' ? 'Run now' : 'Retry now'}
      unavailable={['scheduled', 'retrying', 'dead'].includes(state) ? obstacle : `The job is ${state}`}
      run={run}
    >
      <p>
        The job <b>{jobId}</b> {state === 'dead' ? 'leaves the dead letters' : 'stops waiting'} and goes to the next
        free worker, under the same id.
      </p>
      {givenUpBy && <p class="warning">Its parent has given this job up, and would not use or undo its effects.</p>}
      {job.staysDead && <p class="warning">This job was cancelled. A retry runs it anyway.</p>}
      {compensation && !givenUpBy && (
        <p class="warning">A failure hook has undone steps of this job. Choose how it goes on.</p>
      )}
      {job.hookRan && !compensation && (
        <p class="warning">The failure hook of this job has run. A retry does not undo what it did.</p>
      )}
      {state === 'dead' && !givenUpBy && (job.hasSteps || compensation) && (
        <Check name="restart">Restart: forget all steps, signals and messages</Check>
      )}
      {(givenUpBy ?? compensation) && (
        <Check name="force">Force: {givenUpBy ? 'run it anyway' : 'keep the steps that the hook has undone'}</Check>
      )}
      {state === 'dead' && !!children?.dead && (
        <Check name="children">Also retry its dead children ({children.dead})</Check>
      )}
      {(state === 'dead' || (state === 'retrying' && job.hasSteps)) && <StepsToForget job={job} />}
    </Action>
  );
}

export function JobActions({ job }: { job: JobWithHistory }) {
  const { queue, jobId, state } = job;
  const mayRun = UNFINISHED.includes(state) || (state === 'dead' && !job.staysDead);
  async function cancel() {
    const { state: outcome, staysDead } = await send<JobDetail>('DELETE', v1`jobs/${queue}/${jobId}`);
    if (staysDead) return 'Cancelled the job. It stays dead.';
    return outcome === 'cancelled' ? 'Cancelled the job.' : `The job had already finished: it is ${outcome}.`;
  }
  return (
    <>
      <SendSignal job={job} />
      <Retry job={job} />
      <Action label="Cancel job" danger unavailable={mayRun ? undefined : 'The job has finished'} run={cancel}>
        <p>
          The job <b>{jobId}</b> will not start again.{' '}
          {state === 'dead'
            ? 'It stays among the dead letters, and bulk retries skip it and its dead children.'
            : 'A worker that is running it may still complete it.'}
          {job.hasSteps && ' Its unfinished children are cancelled too.'}
        </p>
      </Action>
    </>
  );
}
