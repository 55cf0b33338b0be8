// Filters on jobs, retrying messages and dead letters, and the commands that apply to all that they select.
import type { Progress } from '../ui/dialog';
import { send } from './api';
import { count } from './format';
import type { Params } from './url';

/** Stands for a missing task, error type or place in pages and filters. The API selects those with an empty string. */
export const UNNAMED = '(none)';

export type Selection = Record<string, string>;

/** Converts the values of a filter form, in which an empty field selects everything. */
export function select(fields: Params): Selection {
  const given = Object.entries(fields).filter(([, value]) => value);
  const unnamed = (name: string, value: unknown) =>
    value === UNNAMED && ['taskName', 'errorType', 'errorPlace'].includes(name);
  return Object.fromEntries(given.map(([name, value]) => [name, unnamed(name, value) ? '' : String(value)]));
}

/** Unlike `query`, this keeps the empty values of the selection. */
export const selectionQuery = (selection: Selection, params: Params = {}) =>
  `?${new URLSearchParams({ ...selection, ...select(params) }).toString()}`;

/** Prefixes a count that stopped at the broker's work limit. */
export const bounded = (amount: string, atLeast?: boolean) => (atLeast ? `at least ${amount}` : amount);

interface Batch extends Partial<Record<'changed' | 'messages' | 'replayed' | 'deleted', number>> {
  skipped: { reason: string }[];
  next: string | null;
}

export interface Command {
  url: string;
  body: object;
}

/** Small enough to show progress, to keep locks short, and to stop soon after the dialog is closed. */
const BATCH_SIZE = 100;

/** Runs bulk commands page by page. `describe` turns the number of changes into a sentence without its full stop. */
export async function runBulk(commands: Command[], describe: (changed: number) => string, progress: Progress) {
  let changed = 0;
  let stopped = false;
  const skipped = [];
  for (const { url, body } of commands) {
    let after: string | null = null;
    do {
      stopped = progress.cancelled();
      if (stopped) break;
      const batch: Batch = await send<Batch>('POST', url, { ...body, after, limit: BATCH_SIZE }).catch(
        (error: Error) => {
          throw changed > 0 ? new Error(`${describe(changed)} before this error: ${error.message}`) : error;
        },
      );
      changed += batch.changed ?? batch.messages ?? batch.replayed ?? batch.deleted ?? 0;
      skipped.push(...batch.skipped);
      after = batch.next;
      progress.report(`${describe(changed)} so far. Close to stop.`);
    } while (after);
  }
  const summary = `${describe(changed)}${stopped ? ', and then stopped' : ''}.`;
  return skipped[0] ? `${summary} Skipped ${count(skipped.length)}: ${skipped[0].reason}.` : summary;
}
