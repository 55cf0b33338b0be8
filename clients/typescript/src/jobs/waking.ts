// Converts a job's arguments with its task's schema, just before the handler is called. client/task.ts uses this for
// single jobs and for batches.
//
// A job with steps wakes after each wait: its handler starts again, and its arguments are converted again. A schema
// that depends on the time or on chance may then reject or change them, so this file also reports those two mistakes.
import { setTimeout } from 'node:timers/promises';
import { inspect } from 'node:util';
import { convert, type Schema } from '../base/arguments.js';
import { ArgumentError } from '../base/errors.js';
import type { Attempt } from './attempt.js';
import { DEFAULTS, filled, generated, restored, withDefaults, type Default } from './defaults.js';
import type { Envelope } from './task-queue.js';

/** For how many woken jobs of each workflow a process compares two conversions. The number is a guess. */
const MAX_COMPARED = 100;
/** The pause between the two conversions, so that a default such as the current time differs. */
const TICK_MS = 2;

/**
 * Returns the function that converts the arguments of a task's jobs. For the first `MAX_COMPARED` times that a job of a
 * workflow wakes, it converts them twice, and warns once if the results differ.
 */
export function argumentsOf(task: string, schema: Schema, isWorkflow: boolean) {
  let comparisons = isWorkflow ? MAX_COMPARED : 0;
  const convertAgain = async (job: Attempt, given: unknown): Promise<Record<string, unknown>> => {
    try {
      return (await convert(task, schema, given)) as Record<string, unknown>;
    } catch (error) {
      if (!(error instanceof ArgumentError)) throw error;
      const advice =
        'the schema checks the arguments again whenever the job wakes, so give a new one a default, and move any rule ' +
        'that depends on the time or on other data into a step';
      if (!job.steps) throw new ArgumentError(`${error.message}; ${advice}`); // a job of a batch
      return job.steps.misuses.awaitCorrection(`${error.message}; ${advice}`);
    }
  };
  const convertFor = async (job: Attempt, given: unknown): Promise<unknown> => {
    // Only a job with stored steps counts as woken.
    if (!job.hasSteps) return convert(task, schema, given);
    if (comparisons-- <= 0) return convertAgain(job, given);
    // The first conversion gets a copy, in case the schema changes its input.
    const first = await convertAgain(job, structuredClone(given));
    await setTimeout(TICK_MS);
    const second = await convertAgain(job, given);
    const names = Object.keys(first ?? {}).filter((name) => show(first[name]) !== show(second[name]));
    if (names.length > 0) {
      comparisons = 0;
      job.log.warn(
        `the arguments of workflow ${task} convert differently each time (${names.join(', ')}), so a job sees other ` +
          'values when it wakes; create random values and times in the producer or in a step',
      );
    }
    return second;
  };
  if (!isWorkflow) return convertFor;
  return async (job: Attempt, given: unknown): Promise<unknown> => {
    let defaults: Default[] = [];
    if (!job.steps!.hasStored(DEFAULTS)) {
      const copy = structuredClone(given); // the schema may change its input
      const args = await (job.hasSteps ? convertAgain(job, copy) : convert(task, schema, copy));
      defaults = await generatedIn(task, schema, given, args);
      if (defaults.length === 0) return job.hasSteps ? convertFor(job, given) : args;
    }
    return convertFor(job, withDefaults(given, (await job.step(DEFAULTS, () => defaults)) as Default[]));
  };
}

/** Returns the defaults in `args` that a later conversion of `given` may not repeat. */
async function generatedIn(task: string, schema: Schema, given: unknown, args: unknown): Promise<Default[]> {
  const defaultsIn = (converted: unknown) => filled(given, JSON.parse(JSON.stringify(converted)));
  try {
    const first = defaultsIn(args);
    if (first.length === 0) return [];
    const found = generated(first, defaultsIn(await convert(task, schema, structuredClone(given))));
    if (found.length === 0) return [];
    return restored(found, defaultsIn(await convert(task, schema, withDefaults(given, found))));
  } catch {
    return []; // the values are not JSON, or are not valid as input
  }
}

function show(value: unknown): string {
  return inspect(value, { depth: Infinity });
}

/**
 * Sets `args` on the jobs of a batch, and returns those that the handler receives. `call` is the `Attempt` that lists
 * them. If `convertJob` rejects a job's arguments, that job fails and is left out. In an ordered queue, the later jobs
 * of its partition are left out too, because they must not overtake it.
 */
export async function withArguments(call: Attempt, convertJob?: (job: Attempt) => unknown): Promise<Attempt[]> {
  const stoppedPartitions = new Set<string>();
  for (const job of call.batch!) {
    try {
      if (stoppedPartitions.has(job.partition)) job.isLeftOut = true;
      else job.args = convertJob ? await convertJob(job) : (job.payload as Envelope).args;
    } catch (error) {
      job.fail(error);
      job.isLeftOut = true;
      if (job.isOrdered) stoppedPartitions.add(job.partition);
    }
  }
  return call.batch!.filter((job) => !job.isLeftOut);
}
