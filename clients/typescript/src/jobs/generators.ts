// Detects a generator function that a program has given as a handler, a step or a hook. Calling one runs none of its
// code, and the library does not iterate the result. The job would seem to succeed without having done anything, so the
// code that calls such functions uses these checks to fail or warn instead.
import { types } from 'node:util';

/** Returns a value's `Symbol.toStringTag`. Unlike `util.types`, the tag also identifies a bound generator function. */
function tagOf(value: unknown): unknown {
  return (value as { [Symbol.toStringTag]?: unknown } | null)?.[Symbol.toStringTag];
}

export function isGeneratorFunction(value: unknown): boolean {
  return tagOf(value) === 'GeneratorFunction' || tagOf(value) === 'AsyncGeneratorFunction';
}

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

/** Returns the error text for a handler or a step that is a generator function. */
export function neverRan(subject: string): string {
  return `${subject} is a generator function, so calling it has not run its body`;
}
