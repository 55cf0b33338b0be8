// Receives the requests to stop a worker. A service manager or a terminal signals every process, and a launcher such as
// npm or tini forwards its own copy, so one request often arrives twice.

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

function onProcessSignal(stop: () => void): () => void {
  const received = new Set<NodeJS.Signals>();
  const removeLater = (name: NodeJS.Signals) => setTimeout(() => process.off(name, listener), COPY_MS).unref();
  const listener = (name: NodeJS.Signals) => {
    // Without a listener, the next SIGINT ends the process even if a handler then blocks the event loop.
    if (name === 'SIGINT') removeLater(name);
    received.add(name);
    stop();
  };
  for (const name of STOP_SIGNALS) process.on(name, listener);
  return () => {
    // An idle worker can end before the copy arrives, and its program still has to clean up.
    for (const name of STOP_SIGNALS) {
      if (received.has(name)) removeLater(name);
      else process.off(name, listener);
    }
  };
}
