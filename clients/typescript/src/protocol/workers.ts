// The reports of workers: what one says about a subscription, and the list of those that name a queue.

export interface GroupReport {
  /** `null` in queue mode. */
  readonly name: string | null;
  /** Why the worker leaves jobs waiting. */
  readonly waitsFor: 'batch' | 'endpoint' | 'slots' | null;
  /** The batch's configured wait. */
  readonly waitMs?: number;
}

/** The part of a worker's report that only the application's thread knows. */
export interface Description {
  readonly app?: string;
  readonly slots: number;
  readonly labels?: string;
  readonly sharesSlots: boolean;
  readonly queues: readonly {
    readonly name: string;
    readonly tasks: readonly string[];
    readonly fallback?: true;
    readonly slots: number;
    readonly failedInARow: number;
  }[];
}

const MAX_PAGE = 1000; // the broker's limit

/** Returns their reports, also those of workers that are not live. `read` requests a path. */
export async function listWorkers<Report>(
  queue: string,
  read: (path: string) => Promise<{ workers: Report[] }>,
): Promise<Report[]> {
  const reports: Report[] = [];
  for (;;) {
    const { workers } = await read(
      `workers?queue=${encodeURIComponent(queue)}&limit=${MAX_PAGE}&offset=${reports.length}`,
    );
    reports.push(...workers);
    if (workers.length < MAX_PAGE) return reports;
  }
}
