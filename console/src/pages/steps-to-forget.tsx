// The choice of steps to forget, in the dialog that retries a job.
import { usePoll } from '../lib/poll';
import { v1 } from '../lib/url';
import { Check } from '../ui/form';
import { Loaded } from '../ui/layout';
import type { JobName } from './job-model';
import type { Listing, Step } from './step-listing';

const KINDS: Record<string, string> = {
  step: 'Step',
  signal: 'Signal',
  children: 'Children',
  timeout: 'Time elapsed',
  failure: 'Caught failure',
  abandoned: 'Abandoned',
  attempt: 'Retrying',
  message: 'Message',
  unstorable: 'Value not stored',
  interrupted: 'Interrupted',
};

/** The failed step and the interrupted ones, unless they have a record. A failure that ends the attempt is not saved. */
function unsaved(records: Step[], failedStep: string | null, uncertain: string[] = []): Step[] {
  return [...new Set(failedStep ? [failedStep, ...uncertain] : uncertain)]
    .filter((name) => !records.some((step) => step.name === name))
    .map((name) => ({ name, kind: name === failedStep ? 'failure' : 'interrupted' }));
}

/** A checkbox for each step. Its value is the step's name, and its own name starts with "forget". */
export function StepsToForget({ job }: { job: JobName }) {
  // Steps can have megabytes in total, so they are read once.
  const listing = usePoll<Listing>(v1`jobs/${job.queue}/${job.jobId}/steps`, { atLeast: Infinity });
  return (
    <Loaded from={listing}>
      {({ steps: saved, failedStep, uncertain }) => {
        const steps = [...saved, ...unsaved(saved, failedStep, uncertain)];
        return (
          steps.length > 0 && (
            <fieldset>
              <legend>
                The job keeps its saved steps, failures included. Choose any that it must forget and run again, with
                their side effects and new idempotency keys:
              </legend>
              {steps.map(({ name, kind }, index) => (
                <Check name={`forget${index}`} value={name}>
                  {name} <small>{name === failedStep ? 'Failed' : KINDS[kind]}</small>
                </Check>
              ))}
            </fieldset>
          )
        );
      }}
    </Loaded>
  );
}
