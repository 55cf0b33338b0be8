// A worker whose handler is a command or an HTTP endpoint.
import { toTime } from '../base/durations.js';
import type { Checked } from '../base/options.js';
import { readTextFile } from '../base/text-file.js';
import { internalsOf } from '../client/internals.js';
import { App, type HandlerOptions, type RunningJob, type WorkOptions } from '../index.js';
import { onStopRequest } from '../worker/common/signals.js';
import { Worker } from '../worker/worker.js';
import { Endpoint } from './endpoint.js';
import { NUMBER_TAG } from './exchange.js';
import { Command } from './exec.js';
import { findExecutable } from './executable.js';

export class UsageError extends Error {}

export interface ForeignHandler {
  exec?: string;
  /** Of the command. */
  args: string[];
  http?: string;
  secretFile?: string;
  storeLogs?: boolean;
  policy: HandlerOptions;
  /** With either of these, the handler is a stream's consumer, and declares nothing. */
  group?: string;
  start?: string;
}

export async function workWith(given: ForeignHandler, options: Checked<WorkOptions>): Promise<App> {
  const { policy, group, start, storeLogs } = given;
  if (!options.queues) throw new UsageError('--exec and --http need --queue');
  if (options.processes) throw new UsageError('--exec and --http take --slots instead of --processes');
  checkGroup(given);
  const handler = toHandler(given, options);
  const call = (job: RunningJob) => handler.call(job);
  const app = new App({ storeLogs });
  for (const queue of new Set(options.queues)) {
    if (group ?? start) app.consumer(queue, { ...policy, group, start }, call);
    else app.fallback(queue, policy, call);
  }
  const worker = new Worker(internalsOf(app)!, options, NUMBER_TAG);
  const stop = new AbortController();
  onStopRequest(undefined, () => stop.abort());
  await Promise.all([
    handler instanceof Endpoint && handler.watch(worker, stop.signal),
    worker.run(stop.signal).finally(() => stop.abort()),
  ]);
  return app;
}

function toHandler(
  { exec = '', args, http, secretFile }: ForeignHandler,
  { logJobs }: WorkOptions,
): Command | Endpoint {
  if (http && (exec || args.length > 0)) throw new UsageError('--http takes no command');
  if (http) return new Endpoint(toUrl(http), readSecret(secretFile));
  if (secretFile) throw new UsageError('--secret-file needs --http');
  if (!findExecutable(exec)) throw new UsageError(`${exec} is not an executable file; its arguments follow --`);
  return new Command(exec, args, logJobs ?? process.stderr.isTTY);
}

function checkGroup({ group, start = 'all' }: ForeignHandler): void {
  if (group === '') throw new UsageError('--group needs a name');
  if (start === 'all') return;
  try {
    if (start !== 'new') toTime('--start', start);
  } catch {
    throw new UsageError(`--start must be all, new or a time such as 2030-01-31T09:00Z, not ${start}`);
  }
  if (!group) throw new UsageError(`--start ${start} needs --group`);
}

function toUrl(text: string): URL {
  if (!/^https?:/.test(text) || !URL.canParse(text)) throw new UsageError('--http must be an http or https URL');
  return new URL(text);
}

function readSecret(file?: string): string | undefined {
  const secret = (file ? readSecretFile(file) : process.env.QUEEN_HANDLER_SECRET)?.trim();
  if (secret !== undefined && !/^[!-~]+$/.test(secret))
    throw new UsageError('the secret must be one word of printable ASCII');
  return secret;
}

function readSecretFile(file: string): string {
  try {
    return readTextFile(file);
  } catch (error) {
    throw new UsageError(`cannot read the secret: ${(error as Error).message}`);
  }
}
