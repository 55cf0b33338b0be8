/** The methods that `console`, pino and winston have in common. */
export interface Logger {
  info(message: string): void;
  warn(message: string): void;
  error(message: string): void;
}

/** Writes warnings and errors to standard error, and leaves standard output to the application. */
export const defaultLogger: Logger = {
  info: () => undefined,
  warn: (message) => console.warn(`queen-broker: ${message}`),
  error: (message) => console.error(`queen-broker: ${message}`),
};
