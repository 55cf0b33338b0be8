// Receives the requests to stop a worker. A service manager or a terminal signals every process, and a launcher such as
// npm or tini forwards its own copy, so one request often arrives twice.
import { syncBuiltinESMExports } from 'node:module';
import { constants } from 'node:os';
import { defaultLogger } from '../../base/logger.js';

export const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT'];
/** How much later than the original a forwarded copy may arrive. A guess. */
const COPY_MS = 1000;

/** Listens to `signal`, or else to SIGTERM and SIGINT. Returns a function to call when the worker has ended. */
export function onStopRequest(signal: AbortSignal | undefined, stop: () => void): () => void {
  if (!signal) return onProcessSignal(stop);
  if (signal.aborted) stop();
  else signal.addEventListener('abort', stop);
  return () => signal.removeEventListener('abort', stop);
}

/** The workers of the process share one listener, because a signal must wait for the last of them. */
const stops = new Set<() => void>();
/** Lasts from the first signal until shortly after the last worker has ended. */
let request: StopRequest | undefined;

interface StopRequest {
  readonly received: Set<NodeJS.Signals>;
  readonly unwatch: () => void;
  /** Whether the program has had a listener of its own. Without one, its signal only asks a running worker to stop. */
  isHandled?: boolean;
  /** The signal with which the program means to end itself. */
  raised?: NodeJS.Signals;
  timer?: NodeJS.Timeout;
}

function listener(name: NodeJS.Signals): void {
  // Without a listener, the next SIGINT ends the process even if a handler then blocks the event loop.
  if (name === 'SIGINT') setTimeout(() => process.off(name, listener), COPY_MS).unref();
  const current: StopRequest = (request ??= {
    received: new Set(),
    unwatch: onRaise((own, isForGroup) => {
      // While a worker runs, a signal to the whole group only passes the request on to the program's children.
      const meansToExit = stops.size === 0 || (current.isHandled && !isForGroup);
      if (meansToExit) current.raised ??= own;
    }),
  });
  current.received.add(name);
  current.isHandled ||= process.listenerCount(name) > 1;
  for (const stop of [...stops]) stop();
}

function onProcessSignal(stop: () => void): () => void {
  clearTimeout(request?.timer);
  stops.add(stop);
  // The listener comes first, because one of the program may raise the signal again at once.
  for (const name of STOP_SIGNALS) {
    if (!process.listeners(name).includes(listener)) process.prependListener(name, listener);
  }
  return () => {
    if (!stops.delete(stop) || stops.size > 0) return;
    for (const name of STOP_SIGNALS) if (!request?.received.has(name)) process.off(name, listener);
    // An idle worker can end before the copy arrives, and its program still has to clean up.
    if (request) request.timer = setTimeout(release, COPY_MS, request).unref();
  };
}

function release({ received, unwatch, raised }: StopRequest): void {
  request = undefined;
  for (const name of received) process.off(name, listener);
  unwatch();
  // The listener has kept the program alive for the sake of the jobs.
  if (raised) process.kill(process.pid, raised);
}

/**
 * Reports the stop signals that this process sends to itself or its group, until the returned function is called.
 * Node does not name the sender of a signal, so a listener cannot distinguish these from a launcher's copy.
 */
function onRaise(report: (name: NodeJS.Signals, isForGroup: boolean) => void): () => void {
  const original = Reflect.get(process, 'kill');
  const watching: typeof original = (pid, signal = 'SIGTERM') => {
    const name = STOP_SIGNALS.find((each) => each === signal || constants.signals[each] === signal);
    if (name && [process.pid, -process.pid, 0].includes(Number(pid))) report(name, Number(pid) !== process.pid);
    return original.call(process, pid, signal);
  };
  const install = (kill: typeof original) => {
    if (!Reflect.set(process, 'kill', kill)) {
      defaultLogger.warn('process.kill is read-only, so the worker ignores a signal that the program sends to itself');
    }
    syncBuiltinESMExports(); // for `import { kill } from 'node:process'`
  };
  install(watching);
  return () => {
    if (process.kill === watching) install(original); // otherwise the program has wrapped it in turn
  };
}
