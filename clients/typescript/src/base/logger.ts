/** The methods that `console`, pino and winston have in common. */
export interface Logger {
  /** Receives routine events, such as the start of a worker. */
  info(message: string): void;
  /** Receives problems after which the library continues. */
  warn(message: string): void;
  /** Receives failures. */
  error(message: string): void;
}

export const PREFIX = 'queen-broker: ';

/** Writes warnings and errors to standard error, and leaves standard output to the application. */
export const defaultLogger: Logger = {
  info: () => undefined,
  warn: (message) => console.warn(PREFIX + message),
  error: (message) => console.error(PREFIX + message),
};

/** How many warnings are remembered. A guess. */
const MAX_WARNINGS = 1000;

/** Logs what an App cannot reject, because a correct program may do the same. */
export type Warn = (message: string) => void;

/** Returns a function that logs each warning once. */
export function warnOnce(log: Logger): Warn {
  const logged = new Set<string>();
  return (message) => {
    if (logged.has(message)) return;
    if (logged.size === MAX_WARNINGS) logged.clear();
    logged.add(message);
    log.warn(message);
  };
}
