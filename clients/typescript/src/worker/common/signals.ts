// Receives the requests to stop a worker: an `AbortSignal`, or else SIGTERM and SIGINT. `Worker.run` uses this.
//
// One request often arrives twice, because a service manager or a terminal signals every process, and a launcher such
// as npm or tini forwards its own copy. That copy must not end the process. A signal that the program sends to itself
// in order to exit must end it, but only after the workers have finished.
import { syncBuiltinESMExports } from 'node:module';
import { constants } from 'node:os';
import { defaultLogger } from '../../base/logger.js';

export const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT'];
/** How much later than the original a forwarded copy may arrive. A guess. */
const COPY_MS = 1000;

/**
 * Calls `stop` when `signal` is aborted or, without one, on SIGTERM and SIGINT. Returns a function that the worker
 * calls when it has ended.
 */
export function onStopRequest(signal: AbortSignal | undefined, stop: () => void): () => void {
  if (!signal) return onProcessSignal(stop);
  if (signal.aborted) stop();
  else signal.addEventListener('abort', stop);
  return () => signal.removeEventListener('abort', stop);
}

/** Gives the stop signals their usual effect in process 1, which would drop them, until the result is called. */
export function endInitOnSignal(): () => void {
  const end = (name: NodeJS.Signals) => {
    if (process.listenerCount(name) === 1) process.exit(128 + constants.signals[name]);
  };
  if (process.pid === 1) for (const name of STOP_SIGNALS) process.on(name, end);
  return () => STOP_SIGNALS.forEach((name) => process.off(name, end));
}

/**
 * The stop functions of the workers in this process. They share one listener, because the process must stay alive until
 * the last of them has ended.
 */
const stops = new Set<() => void>();
/** The stop in progress. It lasts from the first signal until shortly after the last worker has ended. */
let request: StopRequest | undefined;

interface StopRequest {
  /** The signals that have arrived. Their listeners stay until the request ends, to absorb a late copy. */
  readonly received: Set<NodeJS.Signals>;
  /** Ends the watch for signals that the program sends to itself. */
  readonly unwatch: () => void;
  /**
   * Whether the program has had a signal listener of its own. Such a listener may clean up and then raise the signal
   * again in order to exit, as NestJS does. Without one, a signal that the program sends to itself while a worker runs
   * only asks that worker to stop.
   */
  isHandled?: boolean;
  /** The signal that the program has sent to itself in order to exit. It is sent again when the request ends. */
  raised?: NodeJS.Signals;
  /** The timer that ends the request, after the last worker. */
  timer?: NodeJS.Timeout;
}

function listener(name: NodeJS.Signals): void {
  // Stop listening to SIGINT once its copy has had time to arrive. A second Ctrl-C then ends the process, even if a
  // handler blocks the event loop.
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
  current.isHandled ||= process.listenerCount(name) > 1; // one of the listeners is this function
  for (const stop of [...stops]) stop();
}

/** Registers a worker for the stop signals, and returns the function that removes it. */
function onProcessSignal(stop: () => void): () => void {
  clearTimeout(request?.timer);
  stops.add(stop);
  // This listener must run before those of the program, because one of them may raise the signal again at once.
  for (const name of STOP_SIGNALS) {
    if (!process.listeners(name).includes(listener)) process.prependListener(name, listener);
  }
  return () => {
    if (!stops.delete(stop) || stops.size > 0) return;
    for (const name of STOP_SIGNALS) if (!request?.received.has(name)) process.off(name, listener);
    // Keep listening for a while. An idle worker can end before the signal's copy arrives, and that copy would kill the
    // program while it cleans up.
    if (request) request.timer = setTimeout(release, COPY_MS, request).unref();
  };
}

/** Ends a stop request, and returns the signals to the program. */
function release({ received, unwatch, raised }: StopRequest): void {
  request = undefined;
  for (const name of received) process.off(name, listener);
  unwatch();
  // The listener has absorbed the program's own signal so that the jobs could finish. Now it may take effect.
  if (raised) process.kill(process.pid, raised);
}

/**
 * Reports the stop signals that this process sends to itself or its group, until the returned function is called. It
 * patches `process.kill`, because Node does not name the sender of a signal, so a listener cannot distinguish these
 * from a launcher's copy.
 */
function onRaise(report: (name: NodeJS.Signals, isForGroup: boolean) => void): () => void {
  const original = Reflect.get(process, 'kill');
  const watching: typeof original = (pid, signal = 'SIGTERM') => {
    const name = STOP_SIGNALS.find((each) => each === signal || constants.signals[each] === signal);
    // A negative pid names a process group, and 0 names the caller's own group.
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
