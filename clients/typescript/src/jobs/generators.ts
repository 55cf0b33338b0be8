// Calling a generator function runs none of its code, and nothing here iterates its result.
import { types } from 'node:util';

/** Unlike `util.types`, the tag also shows what a bound function is. */
function tagOf(value: unknown): unknown {
  return (value as { [Symbol.toStringTag]?: unknown } | null)?.[Symbol.toStringTag];
}

export function isGeneratorFunction(value: unknown): boolean {
  return tagOf(value) === 'GeneratorFunction' || tagOf(value) === 'AsyncGeneratorFunction';
}

export function isGeneratorObject(value: unknown): value is Iterator<unknown> {
  return typeof value === 'object' && types.isGeneratorObject(value);
}

/** Calls `listener` when the generator is iterated, as middleware may do. A generator does not show its state. */
export function onIteration(generator: Iterator<unknown>, listener: () => void): void {
  const next = generator.next.bind(generator);
  generator.next = (...sent) => {
    listener();
    return next(...sent);
  };
}

export function neverRan(subject: string): string {
  return `${subject} is a generator function, so calling it has not run its body`;
}
