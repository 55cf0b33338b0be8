// The limits on the jobs that a worker holds before they start. The code that pops, schedules and keeps leases shares
// them, and the Python library has the same values.

/** The most jobs that one pop asks for, unless a single batch has more. */
export const MAX_POP = 1000;
/** The most jobs that wait for a slot, however short they are. A guess: two full pops. */
export const MAX_PREFETCH = 2000;
/** The time after which a job that has not started is released for other workers. A guess. */
export const MAX_WAIT_MS = 1000;
/**
 * How long a pop may go on after the worker has stopped or paused. If a pop is cancelled while its response is on the
 * way, its jobs stay leased, and no worker can run them until that lease expires. A guess.
 */
export const POP_LINGER_MS = 500;
