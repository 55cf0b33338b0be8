// Detects a handler, a step or a hook that returns a generator, as a generator function does. The library does not
// iterate a result, so such a job would complete without having done its work.
import { types } from 'node:util';

export function isGeneratorObject(value: unknown): value is Iterator<unknown> {
  return typeof value === 'object' && types.isGeneratorObject(value);
}

/**
 * Calls `listener` whenever the generator is advanced. Middleware may iterate the generator that a handler returns,
 * which is then no mistake, and a generator has no property that shows whether it has started.
 */
export function onIteration(generator: Iterator<unknown>, listener: () => void): void {
  const next = generator.next.bind(generator);
  generator.next = (...sent) => {
    listener();
    return next(...sent);
  };
}

export function neverRan(subject: string): string {
  return `${subject} has returned a generator, whose code has not run; remove its \`yield\``;
}

/** Throws for the result of a hook that has not run. */
export function requireDone(subject: string, result: unknown): void {
  if (isGeneratorObject(result)) throw new TypeError(neverRan(subject));
}
