// Passes what handlers log through `console` and pino on to their jobs.
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import { format } from 'node:util';
import { PREFIX } from '../base/logger.js';
import type { LogLine } from '../protocol/output.js';
import type { JobOutput } from './output.js';

/** The other methods of `console`, such as `table`, call one of these. */
const CONSOLE_LEVELS = { debug: 'debug', log: 'info', info: 'info', warn: 'warning', error: 'error' } as const;

const PINO_HOOKS = Symbol.for('pino.hooks');

/** What pino publishes for each line, from version 9.10. */
interface PinoEvent {
  readonly arguments: readonly [fields: unknown, message: unknown, level: number];
  readonly instance: { readonly [PINO_HOOKS]?: { streamWrite?(line: string): string } };
  readonly result: string;
}

/** It slows every `await` of the process, but only from its first use. */
const outputs = new AsyncLocalStorage<JobOutput>();
let isCapturing = false;
/** A program may pass `console` on to pino, whose line must not be stored twice. */
let storedLines = 0;

/** What `handler` logs, also later, goes to `output`. */
export function withStoredLog(output: JobOutput, handler: () => void): void {
  if (!isCapturing) capture();
  outputs.run(output, handler);
}

/** Returns a function that adds a line to the log of the current job, if that is stored. */
export function storedLog(): (line: string) => void {
  const output = outputs.getStore();
  return (line) => output?.log('info', line);
}

function capture(): void {
  isCapturing = true;
  for (const method of Object.keys(CONSOLE_LEVELS) as (keyof typeof CONSOLE_LEVELS)[]) {
    const original = console[method].bind(console);
    console[method] = (...args: unknown[]) => {
      const before = storedLines;
      original(...args);
      const isOfLibrary = typeof args[0] === 'string' && args[0].startsWith(PREFIX);
      if (storedLines === before && !isOfLibrary) store(() => [CONSOLE_LEVELS[method], format(...args)]);
    };
  }
  subscribe('tracing:pino_asJson:end', (event) => store(() => fromPino(event as PinoEvent)));
}

function store(read: () => [level: LogLine['level'], text: string]): void {
  const output = outputs.getStore();
  if (!output?.storesLog) return;
  try {
    output.log(...read());
    storedLines++;
  } catch {
    // A line that cannot be formatted must not fail its job.
  }
}

/** It reads the finished line, to which pino has applied its `redact`, but not yet its hook. */
function fromPino({ arguments: [, , level], instance, result }: PinoEvent): [LogLine['level'], string] {
  const line = instance[PINO_HOOKS]?.streamWrite?.(result) ?? result;
  const { msg, message, err } = JSON.parse(line) as { msg?: unknown; message?: unknown; err?: { stack?: string } };
  const text = format('%s', msg ?? message ?? line.trim()) + (err?.stack ? `\n${err.stack}` : '');
  if (level >= 40) return [level >= 50 ? 'error' : 'warning', text];
  return [level >= 30 ? 'info' : 'debug', text];
}
