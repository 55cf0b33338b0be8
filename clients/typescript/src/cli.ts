#!/usr/bin/env node
// The command `queen-broker`. It relies only on the App's public methods, so the module may bundle its own library.
import { existsSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import type { App } from './app.js';
import { parseDuration } from './base/durations.js';
import { describe, report } from './base/errors.js';
import type { Checked } from './base/options.js';
import { internalsOf } from './client/internals.js';
import { delayCrashes } from './command/crashes.js';
import { UsageError, workWith, type ForeignHandler } from './command/foreign.js';
import { VERSION } from './version.js';
import { MAX_GATHER_MS, type WorkOptions } from './worker/common/options.js';
import { endInitOnSignal } from './worker/common/signals.js';

const USAGE = `Usage: queen-broker worker MODULE[:EXPORT] [OPTION...]
       queen-broker worker --queue NAME --exec COMMAND [OPTION...] [-- ARGUMENT...]
       queen-broker worker --queue NAME --http URL [OPTION...]
       queen-broker --version

Runs the App that the file MODULE exports, until SIGTERM or SIGINT. With --exec or --http, it passes
each job as JSON to a command's standard input, or in a POST request.

  --concurrency N      how many jobs of each queue run at a time (the slots or processes, or 10)
  --slots N            how many jobs of all queues together run at a time
  --queue-order A,B    a free slot or process goes to the first of these queues that has jobs
  --queue NAME         restricts the worker to this queue; repeatable
  --label NAME=VALUE   a label by which the broker's source may choose this worker; repeatable
  --grace SECONDS      how long running jobs may continue after the signal (20)
  --gather SECONDS     how long the jobs of a busy queue wait to share a pop or an ack; 0 is off (25ms)
  --drain              exits when the queues have been empty for a second
  --processes N        runs the handlers in N child processes, one job in each
  --max-memory MB      ends the job of a child process that uses more; needs --processes
  --health-file PATH   touches this file every second while the worker is healthy
  --health-port N      responds to HTTP with 200 while the worker is healthy, and otherwise with 503
  --health-host HOST   the address of that port (all addresses)
  --ready-path PATH    this path of that port responds with 200 only while the worker takes jobs
  --log-jobs           logs the start and end of each job (on a terminal); --no-log-jobs does not

With --exec or --http:
  --timeout SECONDS    how long a job may run (3600)
  --retries N          how often a failed job is retried (the queue's limit)
  --group NAME         consumes a stream in this consumer group, and changes no option of the queue
  --start POSITION     where a new group begins: all, new, or an ISO time with a zone
  --store-logs         stores a command's standard error as the log of its tracked job
  --secret-file PATH   requests carry its content as a bearer token (QUEEN_HANDLER_SECRET)

The exit status is 0 after a signal or a drain, 1 after a failure, and 2 for invalid arguments.`;

/** How long an exit waits for the reader of the commands' log. A guess. */
const COMMAND_LOG_WAIT_MS = 2000;
let runsCommands = false;

function parseLabel(text: string): [string, string] {
  const [name, value, ...rest] = text.split('=');
  if (!name || !value || rest.length > 0) throw new UsageError(`--label must be NAME=VALUE, not ${text}`);
  return [name, value];
}

/** Returns the worker to run, or the text to print instead. */
function parse(): { target: string | ForeignHandler; options: Checked<WorkOptions> } | string {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      concurrency: text,
      slots: text,
      'queue-order': text,
      exec: text,
      http: text,
      timeout: text,
      retries: text,
      group: text,
      start: text,
      'secret-file': text,
      'store-logs': { type: 'boolean' },
      queue: { type: 'string', multiple: true },
      label: { type: 'string', multiple: true },
      grace: text,
      gather: text,
      drain: { type: 'boolean' },
      processes: text,
      'max-memory': text,
      'health-file': text,
      'health-port': text,
      'health-host': text,
      'ready-path': text,
      'log-jobs': { type: 'boolean' },
      'no-log-jobs': { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
      version: { type: 'boolean' },
    },
  });
  if (values.help) return USAGE;
  if (values.version) return `queen-broker ${VERSION}`;
  const [command, ...args] = positionals;
  const { exec, http, timeout, retries, group, start, 'secret-file': secretFile, 'store-logs': storeLogs } = values;
  if (command !== 'worker' || !(exec || http || (args[0] && args.length === 1)))
    throw new UsageError('expected: worker MODULE');
  const number = (name: keyof typeof values, form = /^[1-9]\d*$/, factor = 1) => {
    if (values[name] === undefined) return undefined;
    if (!form.test(String(values[name]))) throw new UsageError(`--${name} cannot be ${String(values[name])}`);
    return Number(values[name]) * factor;
  };
  const duration = (name: 'grace' | 'gather' | 'timeout') =>
    parseDuration(values[name]) ?? number(name, /^\d+(\.\d+)?$/, 1000);
  if ((duration('gather') ?? 0) > MAX_GATHER_MS) throw new UsageError('--gather must be at most 1s, such as 25ms');
  if (values['max-memory'] && !values.processes) throw new UsageError('--max-memory needs --processes');
  if (storeLogs && !exec) throw new UsageError('--store-logs needs --exec; a module gives its App storeLogs');
  const readyPath = values['ready-path'];
  if (readyPath !== undefined && !(readyPath.startsWith('/') && values['health-port']))
    throw new UsageError('--ready-path must begin with a slash, and needs --health-port');
  const options = {
    concurrency: number('concurrency'),
    slots: number('slots'),
    queueOrder: values['queue-order']?.split(','),
    queues: values.queue,
    labels: values.label && Object.fromEntries(values.label.map(parseLabel)),
    graceMs: duration('grace'),
    gatherMs: duration('gather'),
    drain: values.drain,
    processes: number('processes'),
    maxMemoryMb: number('max-memory'),
    healthFile: values['health-file'],
    healthPort: number('health-port'),
    healthHost: values['health-host'],
    ...(readyPath !== undefined && { readyPath }),
    logJobs: values['no-log-jobs'] ? false : values['log-jobs'],
  };
  if (exec || http) {
    const policy = { timeoutMs: duration('timeout'), retries: number('retries', /^\d+$/) };
    return { target: { exec, args, http, secretFile, storeLogs, policy, group, start }, options };
  }
  if (timeout ?? retries ?? group ?? start ?? secretFile)
    throw new UsageError('--timeout, --retries, --group, --start and --secret-file need --exec or --http');
  return { target: args[0]!, options };
}

async function load(target: string): Promise<App> {
  const [, file = target, name] = /^(.+):([\w$]+)$/.exec(target) ?? [];
  if (!existsSync(file)) throw new UsageError(`there is no file ${file}`);
  const module = (await import(pathToFileURL(file).href)) as Record<string, unknown>;
  // The default export of a CommonJS module holds all its exports.
  const exports = { ...(module.default as object), ...module } as Record<string, unknown>;
  const apps = new Set((name ? [exports[name]] : Object.values(exports)).filter(internalsOf));
  if (apps.size > 1) throw new UsageError(`${file} exports several Apps; choose one with ${file}:EXPORT`);
  if (apps.size === 0) throw new UsageError(`${file} exports no App${name ? ` named ${name}` : ''}`);
  return [...apps][0] as App;
}

async function work(target: string | ForeignHandler, options: Checked<WorkOptions>): Promise<App> {
  if (typeof target !== 'string') return workWith(target, options);
  const restoreSignals = endInitOnSignal();
  const app = await load(target);
  delayCrashes(internalsOf(app)!.registry);
  const working = app.work(options);
  restoreSignals(); // only now, so that the worker gets a signal that has arrived during a blocking import
  await working;
  return app;
}

async function main(): Promise<number> {
  try {
    const command = parse();
    if (typeof command === 'string') {
      console.log(command);
      return 0;
    }
    runsCommands = typeof command.target !== 'string' && !!command.target.exec;
    const app = await work(command.target, command.options);
    process.on('SIGTERM', () => undefined); // the process is already exiting, and may still have jobs to send
    await app.close();
    return 0;
  } catch (error) {
    const isUsage = error instanceof UsageError || /^ERR_PARSE_ARGS/.test(`${(error as NodeJS.ErrnoException)?.code}`);
    console.error(`queen-broker: ${isUsage ? `${describe(error)}; see queen-broker --help` : report(error)}`);
    return isUsage ? 2 : 1;
  }
}

const status = await main();
if (runsCommands) setTimeout(() => process.exit(status), COMMAND_LOG_WAIT_MS);
// The application's connections, or a handler that never returns, would keep the process alive.
process.stdout.write('', () => process.stderr.write('', () => process.exit(status)));
