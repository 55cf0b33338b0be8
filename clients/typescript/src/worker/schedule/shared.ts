// The parts that exist once in a worker. `Worker` creates them, and passes them on as one object.
import type { WorkerState } from '../common/state.js';
import type { KeeperClient } from '../keeper/client.js';
import type { JobLog } from '../run/job-log.js';
import type { Runner } from '../run/runner.js';
import type { Turns } from './turns.js';

/** The parts and options that all pools and fetchers of a worker share. */
export interface Shared {
  readonly state: WorkerState;
  readonly keeper: KeeperClient;
  readonly runner: Runner;
  readonly turns: Turns;
  readonly graceMs: number;
  readonly gatherMs: number;
  /** Missing unless the worker logs the start and end of each job. */
  readonly jobLog?: JobLog;
}
