// The choice of steps to forget, in the dialog that retries a job.
import { Check } from '../ui/form';
import { Loaded } from '../ui/layout';
import type { JobName } from './job-model';
import { KINDS, unsaved, useSteps } from './step-listing';

/** A checkbox for each step. Its value is the step's name, and its own name starts with "forget". */
export function StepsToForget({ job }: { job: JobName }) {
  return (
    <Loaded from={useSteps(job)}>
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
                  {name} <small>{name === failedStep ? 'Failed' : KINDS[kind]?.[0]}</small>
                </Check>
              ))}
            </fieldset>
          )
        );
      }}
    </Loaded>
  );
}
