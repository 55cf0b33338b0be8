// A worker whose handler is a command or an HTTP endpoint. It uses the public API.
import { readFileSync } from 'node:fs';
import { App, type HandlerOptions, type WorkOptions } from '../index.js';
import { onStopRequest } from '../worker/signals.js';
import { Endpoint } from './endpoint.js';
import { isExecutable, runCommand } from './exec.js';

export class UsageError extends Error {}

export interface ForeignHandler {
  exec?: string;
  /** Of the command. */
  args: string[];
  http?: string;
  secretFile?: string;
  policy: HandlerOptions;
}

export async function workWith(handler: ForeignHandler, options: WorkOptions): Promise<App> {
  const { exec = '', args, http, secretFile, policy } = handler;
  if (!options.queues) throw new UsageError('--exec and --http need --queue');
  if (options.processes) throw new UsageError('--exec and --http take --slots instead of --processes');
  if (http && (exec || args.length > 0)) throw new UsageError('--http takes no command');
  if (!http && secretFile) throw new UsageError('--secret-file needs --http');
  if (!http && !isExecutable(exec)) throw new UsageError(`${exec} is not an executable file; its arguments follow --`);
  const endpoint = http ? new Endpoint(toUrl(http), readSecret(secretFile)) : undefined;
  const app = new App({ guessRaces: false });
  for (const queue of new Set(options.queues)) {
    app.fallback(queue, policy, (job) => (endpoint ? endpoint.call(job) : runCommand(exec, args, job)));
  }
  const stop = new AbortController();
  onStopRequest(undefined, () => stop.abort());
  await (endpoint ? endpoint.work(app, options, stop.signal) : app.work({ ...options, signal: stop.signal }));
  return app;
}

function toUrl(text: string): URL {
  if (!/^https?:/.test(text) || !URL.canParse(text)) throw new UsageError('--http must be an http or https URL');
  return new URL(text);
}

function readSecret(file?: string): string | undefined {
  const secret = (file ? readText(file) : process.env.QUEEN_HANDLER_SECRET)?.trim();
  if (secret !== undefined && !/^[!-~]+$/.test(secret))
    throw new UsageError('the secret must be one word of printable ASCII');
  return secret;
}

/** Some editors and shells write UTF-16. */
function readText(file: string): string {
  try {
    const bytes = readFileSync(file);
    return new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8').decode(bytes);
  } catch (error) {
    throw new UsageError(`cannot read the secret: ${(error as Error).message}`);
  }
}
