/** The program of the keeper's thread. build.mjs replaces this module with the bundle of keeper-thread.ts. */
export const SOURCE: string = 'throw new Error("queen-broker has not been built with build.mjs")';
