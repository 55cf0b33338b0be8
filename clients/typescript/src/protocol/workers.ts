// Lists the workers that have reported a queue to the broker.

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
