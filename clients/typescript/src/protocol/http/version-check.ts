// Checks that the brokers are recent enough for this library. All transports of a process that have the same brokers
// share one check, so that only the first of them makes a request.
import { BrokerVersionError } from '../../base/errors.js';
import { within } from '../../base/time.js';
import { VERSION } from '../../version.js';
import { NO_PROGRESS, type Link } from './link.js';
import type { Broker } from './settings.js';

/** One attempt to read the version of one broker. */
interface Attempt {
  readonly link: Link;
  /** Returns `undefined` if the broker does not report its version. */
  readonly read: () => Promise<string | undefined>;
  /** How long `read` may take. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

/** By the URLs of their brokers. */
const checks = new Map<string, VersionCheck>();

export class VersionCheck {
  #hasPassed = false;
  /** The attempts in flight, by the broker's URL. */
  readonly #open = new Map<string, Attempt & { readonly ended: Promise<void> }>();

  static of(brokers: readonly Broker[]): VersionCheck {
    const key = JSON.stringify(brokers.map(({ url }) => url));
    if (!checks.has(key)) checks.set(key, new VersionCheck());
    return checks.get(key)!;
  }

  /** A failure is not remembered, because the brokers may be upgraded. */
  get hasPassed(): boolean {
    return this.#hasPassed;
  }

  /**
   * Resolves if the check passes. It waits for an attempt that is in flight to the same broker instead of making its own.
   * @throws BrokerVersionError, or the error of `read`
   */
  async run(attempt: Attempt): Promise<void> {
    const { link, timeoutMs, signal } = attempt;
    while (!this.#hasPassed) {
      const other = this.#open.get(link.url);
      if (!other) return this.#start(attempt);
      const ended = other.ended.catch((error: unknown) => {
        // Another App has its own token and certificates, and another call its own signal, so those errors are not shared.
        const isShared = error instanceof BrokerVersionError || (other.link === link && !other.signal?.aborted);
        if (isShared) throw error;
      });
      await waitFor(ended, timeoutMs, signal);
    }
  }

  #start(attempt: Attempt): Promise<void> {
    const { url } = attempt.link;
    const ended = attempt
      .read()
      .then((version) => {
        checkVersion(url, version);
        this.#hasPassed = true;
      })
      .finally(() => this.#open.delete(url));
    this.#open.set(url, { ...attempt, ended });
    return ended;
  }
}

function checkVersion(url: string, version?: string): void {
  const [major, minor] = majorAndMinor(VERSION);
  const [brokerMajor, brokerMinor] = majorAndMinor(version ?? '');
  if (brokerMajor > major || (brokerMajor === major && brokerMinor >= minor)) return;
  const found = version === undefined ? 'does not report its version' : `has version ${version}`;
  throw new BrokerVersionError(
    `queen-broker ${VERSION} needs a broker of version ${major}.${minor} or later, but ${url} ${found}; ` +
      'upgrade the brokers first',
  );
}

function majorAndMinor(version: string): [number, number] {
  const [major = '', minor = ''] = version.split('.');
  return [parseInt(major), parseInt(minor)];
}

/** Waits for another call's attempt, and fails as an attempt of its own would after `timeoutMs` or an abort. */
async function waitFor(ended: Promise<void>, timeoutMs: number, signal?: AbortSignal): Promise<void> {
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const abort = () => reject(signal!.reason);
  if (signal?.aborted) abort();
  signal?.addEventListener('abort', abort);
  try {
    if (!(await within(timeoutMs, Promise.race([ended, aborted])))) throw new Error(NO_PROGRESS);
  } finally {
    signal?.removeEventListener('abort', abort);
  }
}
