// Where Node would end the process for an uncaught error, the command lets the running jobs finish first.
import type { Registry } from '../jobs/registry.js';

/** How long the stop hooks then have. They may wait for a resource that a broken job never returns. A guess. */
const STOP_HOOKS_MS = 5000;

/** A standing listener for `uncaughtException` would make Sentry, and any other that looks for one, not exit. */
export function delayCrashes(registry: Registry): void {
  const { onCrash } = registry;
  const isHandled = () =>
    process.listenerCount('uncaughtException') > 0 || process.hasUncaughtExceptionCaptureCallback();
  registry.stopsOnRejection = () => !isHandled() && process.listenerCount('unhandledRejection') === 0;
  let isStopping = false;
  process.on('uncaughtExceptionMonitor', (error) => {
    if (isHandled() || onCrash.size === 0) return;
    process.once('uncaughtException', () => undefined);
    // Only the first is logged, as in a crash. If standard error is closed, logging causes the next one.
    if (isStopping) return;
    isStopping = true;
    console.error('queen-broker: stopping after an uncaught error:', error);
    void Promise.all([...onCrash].map((stop) => stop())).then(() => setTimeout(() => process.exit(1), STOP_HOOKS_MS));
  });
}
