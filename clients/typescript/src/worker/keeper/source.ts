// The program of the keeper, which is the worker's thread for leases and acks. `KeeperClient` starts the thread from
// this string, so that an application's bundler has no separate file to lose.

/** A placeholder. build.mjs replaces this module with the bundle of keeper-thread.ts. */
export const SOURCE: string = 'throw new Error("queen-broker has not been built with build.mjs")';
