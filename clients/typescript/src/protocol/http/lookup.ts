import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

/** How long a connection waits for a name that has been resolved before. A guess. */
const WAIT_MS = 250;

/**
 * Node resolves names in the thread pool that handlers can fill with hashing or compression.
 * A renewal must not wait for them, so a slow or failed lookup uses the previous addresses.
 */
export function rememberingLookup(): LookupFunction {
  const known = new Map<string, [string | dns.LookupAddress[], number | undefined]>();
  return (host, options, callback) => {
    const key = `${host} ${options.all}`;
    let called = false;
    const finish = (error: Error | null) => {
      if (called) return;
      called = true;
      clearTimeout(timer);
      const [address, family] = known.get(key) ?? [];
      callback(address ? null : error, address!, family);
    };
    const timer = known.has(key) ? setTimeout(finish, WAIT_MS, null) : undefined;
    dns.lookup(host, options, (error, address, family) => {
      if (!error) known.set(key, [address, family]);
      finish(error);
    });
  };
}
