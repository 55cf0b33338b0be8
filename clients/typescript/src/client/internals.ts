import type { Logger } from '../base/logger.js';
import type { Registry } from '../jobs/registry.js';
import type { Ownership } from '../protocol/schedules.js';
import type { Producer } from './producer.js';

/** The parts of an App that its workers and the test mode use. */
export interface Internals {
  readonly registry: Registry;
  readonly producer: Producer;
  readonly log: Logger;
  readonly storesLogs?: boolean;
  readonly ownership: Ownership;
}

/** The key of an App's hidden property, which is the same in every copy of the library. */
export const INTERNALS = Symbol.for('queen-broker.internals');

export function internalsOf(app: unknown): Internals | undefined {
  return (Object(app) as { [INTERNALS]?: Internals })[INTERNALS];
}
