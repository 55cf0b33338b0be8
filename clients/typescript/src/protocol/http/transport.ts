// Sends requests to the brokers. Every request of this library is safe to repeat, so a network error, a temporary
// status or a response that is not a broker's leads to another attempt, on the next broker if there are several.
import { BrokerError, describe, lacksKey, QueenError, UnavailableError } from '../../base/errors.js';
import { quoteLargeIntegers, tagNumbers } from '../../base/exact-json.js';
import { warnOnce as logOnce, type Logger, type Warn } from '../../base/logger.js';
import { now, pause } from '../../base/time.js';
import { Link, type Response } from './link.js';
import { ForeignResponse, isUnknownRoute, parse } from './response.js';
import type { TransportSettings } from './settings.js';
import { objectWith, type Shape } from './shapes.js';
import type { Tokens } from './tokens.js';
import { VersionCheck } from './version-check.js';

// These are guesses. An attempt must be short enough to renew a 30 s lease through a second broker.
const MIN_ATTEMPT_MS = 1000;
const MAX_ATTEMPT_MS = 10_000;
const FIRST_PAUSE_MS = 50;
const MAX_PAUSE_MS = 2000;
const MAX_RETRY_AFTER_MS = 60_000;
const MAX_URGENT_PAUSE_MS = 1000;

/** The limit for each broker, once for the requests that wait and once for the others. A guess. */
export const MAX_CONNECTIONS = 64;

const CERTIFICATE_ERROR = /CERT|^UNABLE_TO_VERIFY|^ERR_SSL_WRONG_VERSION_NUMBER$|^ERR_OSSL_/;

export interface RequestOptions {
  /** When to give up; never by default. Each broker gets one attempt even after the deadline. */
  deadline?: number;
  /** How long the broker may hold the request. */
  waitMs?: number;
  signal?: AbortSignal;
}

export interface Request extends RequestOptions {
  expect: Shape;
  /** JSON. */
  body?: string;
  /** The default is POST with a body, and GET without one. */
  method?: 'GET' | 'POST' | 'DELETE';
  /** A lease depends on the request, so it is repeated soon, whatever `Retry-After` says. */
  urgent?: boolean;
  /** Recognizes a success of the broker that need not be parsed. Its result is `undefined`. */
  unparsed?: (text: string) => boolean;
  /** Called when a response begins to arrive. */
  onHeaders?: () => void;
  /** No attempt is made while it returns true. */
  mustWait?: () => boolean;
}

/** How the transport of the keeper's thread differs from an App's. */
interface Overrides {
  maxConnections?: number;
  warnOnce?: Warn;
  /** Whether another thread of this process has checked the brokers' version. */
  isChecked?: boolean;
}

export class Transport {
  readonly warnOnce: Warn;
  readonly #links: readonly Link[];
  readonly #log: Logger;
  readonly #versionCheck?: VersionCheck;
  #current = 0;
  #failing = false;

  constructor(
    readonly settings: TransportSettings,
    readonly tokens: Tokens,
    log: Logger,
    { maxConnections = MAX_CONNECTIONS, warnOnce = logOnce(log), isChecked = false }: Overrides = {},
  ) {
    this.warnOnce = warnOnce;
    this.#links = settings.brokers.map((broker) => new Link(broker, settings, maxConnections));
    this.#log = log;
    this.#versionCheck = isChecked ? undefined : VersionCheck.of(settings.brokers);
  }

  /** Whether the last attempt of any request has failed. */
  get isFailing(): boolean {
    return this.#failing;
  }

  /**
   * Returns the parsed response. `path` is relative to `/api/v1/` unless it starts with a slash.
   * @throws BrokerError, UnavailableError, QueenError, or the reason of the signal
   */
  async request<T>(path: string, request: Request): Promise<T> {
    return (await this.exchange<T>(path, request)).body;
  }

  /** Like `request`, but also returns the text and the headers of the response. */
  async exchange<T>(path: string, request: Request): Promise<Response & { body: T }> {
    if (this.#versionCheck?.hasPassed === false) await this.checkVersion(request);
    const sent = {};
    return this.#repeat(request, (link) => this.#attempt<T>(link, path, request, sent));
  }

  /**
   * Rejects if the first broker that responds is older than this library. Every request begins with this.
   * @throws BrokerVersionError, and the errors of `request`
   */
  async checkVersion({ deadline, signal }: RequestOptions): Promise<void> {
    const check = this.#versionCheck;
    if (!check || check.hasPassed) return;
    const options = { deadline, signal };
    await this.#repeat(options, async (link) => {
      await this.tokens.get(); // other Apps may wait for this attempt, so it must not wait for a token
      const read = () => this.#readVersion(link, options);
      await check.run({ link, read, timeoutMs: attemptMs(options), signal });
    });
  }

  /** Closes the idle connections. */
  close(): void {
    for (const link of this.#links) link.close();
  }

  async #readVersion(link: Link, options: RequestOptions): Promise<string | undefined> {
    try {
      const request = { ...options, expect: objectWith('version') };
      return String((await this.#attempt<{ version: unknown }>(link, 'capabilities', request)).body.version);
    } catch (error) {
      if (isUnknownRoute(error)) return undefined;
      throw error;
    }
  }

  /** Calls `attemptOn` with one broker after another, until it succeeds, fails for good or runs out of time. */
  async #repeat<T>(request: Omit<Request, 'expect'>, attemptOn: (link: Link) => Promise<T>): Promise<T> {
    const { deadline = Infinity, signal, urgent } = request;
    const count = this.#links.length;
    let untrusted = 0;
    for (let attempt = 1; ; attempt++) {
      while (request.mustWait?.() && !signal?.aborted) await pause(FIRST_PAUSE_MS, signal);
      const broker = this.#current;
      const link = this.#links[broker]!;
      try {
        return await attemptOn(link);
      } catch (error) {
        signal?.throwIfAborted();
        const rejection = error instanceof BrokerError ? error : undefined;
        if (error instanceof QueenError && (!rejection?.temporary || lacksKey(error))) throw error;
        const problem = `${link.url}: ${describe(error)}`;
        untrusted = CERTIFICATE_ERROR.test(`${(Object(error) as NodeJS.ErrnoException).code}`) ? untrusted + 1 : 0;
        if (untrusted === count) throw new QueenError(`TLS failed with ${problem}`, { cause: error });
        if (!this.#failing) this.#log.warn(`a request to ${link.url} failed: ${describe(error)}`);
        this.#failing = true;

        // A full queue is full on every broker.
        if (rejection?.status !== 429) {
          if (this.#current === broker) this.#current = (broker + 1) % count;
          if (attempt % count !== 0) continue;
        }
        const backoff = Math.min(FIRST_PAUSE_MS * 2 ** (attempt / count), MAX_PAUSE_MS) * (0.5 + Math.random() / 2);
        const asked = error instanceof ForeignResponse ? error.retryAfterMs : (rejection?.retryAfterMs ?? 0);
        const retryAt = now() + Math.min(Math.max(backoff, asked), urgent ? MAX_URGENT_PAUSE_MS : MAX_RETRY_AFTER_MS);
        await pause(Math.min(retryAt, deadline) - now(), signal);
        signal?.throwIfAborted();
        if (retryAt > deadline) {
          throw new UnavailableError(`no broker accepted the request in time; ${problem}`, { cause: error });
        }
      }
    }
  }

  async #attempt<T>(link: Link, path: string, request: Request, sent = {}): Promise<Response & { body: T }> {
    const response = this.#withExactNumbers(await this.#send(link, path, request, sent));
    const unparsed = response.status === 200 && request.unparsed?.(response.text);
    const body = (unparsed ? undefined : parse(response, request.expect)) as T;
    this.#noteSuccess(link, response);
    return { ...response, body };
  }

  async #send(link: Link, path: string, options: Request, sent: { at?: number }): Promise<Response> {
    const { body, waitMs = 0, signal, onHeaders } = options;
    const request = {
      method: options.method ?? (body === undefined ? 'GET' : 'POST'),
      path: path.startsWith('/') ? path : `/api/v1/${path}`,
      body,
      token: await this.tokens.get(),
      timeoutMs: attemptMs(options),
      waits: waitMs > 0,
      signal,
      onHeaders,
      sent,
    };
    const response = await link.send(request);
    if (response.status !== 401 || !request.token) return response;
    const token = await this.tokens.replace(request.token);
    return token === request.token ? response : link.send({ ...request, token });
  }

  #withExactNumbers(response: Response): Response {
    const { numberTag } = this.settings;
    if (response.status >= 300) return response;
    return { ...response, text: numberTag ? tagNumbers(response.text, numberTag) : quoteLargeIntegers(response.text) };
  }

  #noteSuccess({ url }: Link, { warnings }: Response): void {
    if (this.#failing) this.#log.info(`${url} accepts requests`);
    this.#failing = false;
    // For example, the queue's mode does not allow a priority or a job id.
    for (const warning of warnings) this.warnOnce(`the broker reports: ${warning}`);
  }
}

/** Returns how long an attempt that begins now may make no progress. */
function attemptMs({ deadline = Infinity, waitMs = 0 }: RequestOptions): number {
  return Math.ceil(waitMs + Math.min(Math.max(deadline - now(), MIN_ATTEMPT_MS), MAX_ATTEMPT_MS));
}
