// Passes what handlers log through `console` and pino on to their jobs.
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import { format } from 'node:util';
import { PREFIX, type Warn } from '../base/logger.js';
import type { LogLine } from '../protocol/output.js';
import type { JobOutput } from './output.js';
import { fromPino, PINO_CHANNEL, type PinoEvent } from './pino-line.js';

/** The other methods of `console`, such as `table`, call one of these. */
const CONSOLE_LEVELS = { debug: 'debug', log: 'info', info: 'info', warn: 'warning', error: 'error' } as const;

/** It slows every `await` of the process, but only from its first use. */
const logs = new AsyncLocalStorage<{ readonly output: JobOutput; readonly warn: Warn }>();
let isCapturing = false;
/** A program may pass `console` on to pino. That line must be stored neither twice nor without pino's redaction. */
let seenLines = 0;

/** What `handler` logs, also later, goes to `output`. `warn` must log each warning only once. */
export function withStoredLog(output: JobOutput, warn: Warn, handler: () => void): void {
  if (!isCapturing) capture(warn);
  logs.run({ output, warn }, handler);
}

/** Returns a function that adds a line to the log of the current job, if that is stored. */
export function storedLog(): (line: string) => void {
  const output = logs.getStore()?.output;
  return (line) => output?.log('info', line);
}

function capture(warn: Warn): void {
  isCapturing = true;
  for (const method of Object.keys(CONSOLE_LEVELS) as (keyof typeof CONSOLE_LEVELS)[]) {
    const original = console[method].bind(console);
    const storing = (...args: unknown[]) => {
      const before = seenLines;
      original(...args);
      const isOfLibrary = typeof args[0] === 'string' && args[0].startsWith(PREFIX);
      if (seenLines === before && !isOfLibrary) store(() => [CONSOLE_LEVELS[method], format(...args)]);
    };
    if (!Reflect.set(console, method, storing)) warn('console is read-only, so its lines are not stored');
  }
  subscribe(PINO_CHANNEL, (event) => store((warn) => fromPino(event as PinoEvent, warn)));
}

function store(read: (warn: Warn) => [level: LogLine['level'], text: string] | undefined): void {
  const log = logs.getStore();
  if (!log?.output.storesLog) return;
  seenLines++;
  try {
    const line = read(log.warn);
    if (line) log.output.log(...line);
  } catch {
    // A line that cannot be formatted must not fail its job.
  }
}
