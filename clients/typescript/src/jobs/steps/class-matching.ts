// Makes `instanceof` work on the copy of a saved error whose class the workflow does not list.
//
// JavaScript cannot find a class by its name, but `instanceof` passes the class to `Symbol.hasInstance`, which every
// subclass inherits from `Error`. That method is defined when the first copy needs it. For any other value, it gives the
// usual result.
import { nameOf, type ErrorClass } from '../../base/error-names.js';

/** For each copy, the names of its classes that the library could not find. */
const unknownClasses = new WeakMap<object, readonly string[]>();
let isDefined: boolean | undefined;

/** Whether `matchByName` can serve a class. One that is a plain function does not inherit from `Error` itself. */
export function canMatch(type: unknown): boolean {
  return Object.prototype.isPrototypeOf.call(Error, type as object);
}

/** Makes the copy an instance of any class with one of these names. Returns false if `Error` is frozen. */
export function matchByName(copy: Error, names: readonly string[]): boolean {
  unknownClasses.set(copy, names);
  return (isDefined ??= defineHasInstance());
}

function defineHasInstance(): boolean {
  // Another copy of this library may have defined it already.
  const usual = Error[Symbol.hasInstance];
  function hasInstance(this: ErrorClass, value: object): boolean {
    if (usual.call(this, value)) return true;
    if (!unknownClasses.get(value)?.includes(nameOf(this))) return false;
    // The code that follows the test may use the methods of that class.
    const prototype = this.prototype as object;
    if (Object.prototype.isPrototypeOf.call(Object.getPrototypeOf(value), prototype)) {
      Reflect.setPrototypeOf(value, prototype);
    }
    return true;
  }
  return Reflect.defineProperty(Error, Symbol.hasInstance, { value: hasInstance, writable: true, configurable: true });
}
