// Copies what a handler logs through `console` or pino into its job's stored log, which the broker keeps with the job.
// The worker calls a handler inside `withStoredLog` if the App has the option `storeLogs`. The first such call patches
// `console`, for the whole process.
import { AsyncLocalStorage } from 'node:async_hooks';
import { format } from 'node:util';
import { PREFIX, type Warn } from '../base/logger.js';
import type { LogLine } from '../protocol/output.js';
import type { JobOutput } from './output.js';
import { fromPino } from './pino-line.js';

/** The patched methods of `console`, and their levels. Its other methods, such as `table`, call one of these. */
const CONSOLE_LEVELS = { debug: 'debug', log: 'info', info: 'info', warn: 'warning', error: 'error' } as const;

interface CurrentLog {
  readonly output: JobOutput;
  /**
   * Counts the lines that have reached `store`. A program may redirect `console` to pino. If the count changes during a
   * call of `console`, the line has come through pino, and must not be stored again without pino's redaction.
   */
  lines: number;
}

// The logger and the App may use different copies of the library, such as its ES and CommonJS forms.
const LOGS = Symbol.for('queen-broker.logs');
/** The log of the job whose handler has led to the current call. */
const logs = ((globalThis as { [LOGS]?: AsyncLocalStorage<CurrentLog> })[LOGS] ??= new AsyncLocalStorage());
let isCapturing = false;

/** Calls `handler`, and stores in `output` what it and its asynchronous work log. */
export function withStoredLog(output: JobOutput, warn: Warn, handler: () => void): void {
  if (!isCapturing) capture(warn);
  logs.run({ output, lines: 0 }, handler);
}

/** For pino's hook `streamWrite`. With `storeLogs`, it stores the line with the running job. It returns the line. */
export function storePinoLine(line: string): string {
  store(() => fromPino(line));
  return line;
}

/** Returns a function that adds a line to the log of the current job, if that is stored. */
export function storedLog(): (line: string) => void {
  const output = logs.getStore()?.output;
  return (line) => output?.log('info', line);
}

/** Starts to intercept the lines of `console`. They still reach their usual destination. */
function capture(warn: Warn): void {
  isCapturing = true;
  for (const method of Object.keys(CONSOLE_LEVELS) as (keyof typeof CONSOLE_LEVELS)[]) {
    const original = console[method].bind(console);
    const storing = (...args: unknown[]) => {
      const before = logs.getStore()?.lines;
      original(...args);
      // The library's own warnings begin with `PREFIX`, and are not stored.
      const isOfLibrary = typeof args[0] === 'string' && args[0].startsWith(PREFIX);
      if (logs.getStore()?.lines === before && !isOfLibrary) store(() => [CONSOLE_LEVELS[method], format(...args)]);
    };
    if (!Reflect.set(console, method, storing)) warn('console is read-only, so its lines are not stored');
  }
}

/** Adds a line to the current job's log. `read` formats the line, and is called only if that log is being stored. */
function store(read: () => [level: LogLine['level'], text: string]): void {
  const log = logs.getStore();
  if (!log?.output.storesLog) return;
  log.lines++;
  try {
    log.output.log(...read());
  } catch {
    // A line that cannot be formatted must not fail its job.
  }
}
