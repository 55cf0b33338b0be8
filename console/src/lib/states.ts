// The console's word for each state of a job or message. The API has several names for some of them.
import type { Tone } from '../ui/layout';

export interface Word {
  label: string;
  meaning: string;
  tone?: Tone;
}

/** By the API's names for jobs, in the order of the tabs. */
const TABLE = {
  scheduled: { label: 'Scheduled', meaning: 'Waits for its delay or timer' },
  suspended: { label: 'Suspended', meaning: 'Waits for a signal, its children or the end of a sleep' },
  waiting: { label: 'Waiting', meaning: 'Waits for a worker or consumer' },
  running: { label: 'Running', meaning: 'A worker or consumer holds its lease', tone: 'info' },
  retrying: { label: 'Retrying', meaning: 'Was delivered, and waits for its next attempt', tone: 'warn' },
  completed: { label: 'Completed', meaning: 'Has succeeded', tone: 'good' },
  dead: { label: 'Dead', meaning: 'Has failed, and gets no further attempt', tone: 'bad' },
  cancelled: { label: 'Cancelled', meaning: 'Was cancelled before it could finish' },
  removed: { label: 'Removed', meaning: 'Was removed before it could finish', tone: 'warn' },
  finished: { label: 'Consumed', meaning: 'Is no longer delivered, and has no recorded outcome' },
} as const;

export type State = keyof typeof TABLE;

export const STATES: Record<State, Word> = TABLE;

/**
 * By the API's names for the status of a message, and for the counts of a queue.
 * A message is also `completed` after its dead letter was deleted, so that status does not prove success.
 */
export const STATUSES = {
  pending: STATES.waiting,
  processing: STATES.running,
  completed: STATES.finished,
  dropped: { label: 'Dropped', meaning: 'Was given up without a dead letter', tone: 'warn' },
  dead_letter: STATES.dead,
} as const;

export type Status = keyof typeof STATUSES;
