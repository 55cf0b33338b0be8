// The connections to one broker. Node's own HTTP client also works in bundles and on Bun.
import type { Agent, IncomingHttpHeaders, RequestOptions } from 'node:http';
import https from 'node:https';
import { isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { urlToHttpOptions } from 'node:url';
import { http } from '../../base/node-http.js';
import { rememberingLookup } from './lookup.js';
import { type Address, type Broker, type TransportSettings, USER_AGENT } from './settings.js';

// These are guesses.
const CONNECT_TIMEOUT_MS = 3000;
const IDLE_TIMEOUT_MS = 4000;

export const NO_PROGRESS = 'the connection made no progress in time';

/** Whether a raw header is a warning. That of a rejection only repeats what the caller reads in the response. */
function isNewWarning(value: string, at: number, headers: string[]): boolean {
  return headers[at - 1]?.toLowerCase() === 'x-queen-warning' && !value.startsWith('rejected:');
}

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
  readonly token?: string;
  /** The longest time without progress. */
  readonly timeoutMs: number;
  /** Whether the broker may hold the request. Such requests have their own connections. */
  readonly waits: boolean;
  readonly signal?: AbortSignal;
  readonly onHeaders?: () => void;
  /** Shared by the attempts of a request. It gets the time of the first. */
  readonly sent?: { at?: number };
}

export interface Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** `headers` joins them with commas. */
  readonly warnings: readonly string[];
  readonly text: string;
}

export class Link {
  readonly url: string;
  readonly #broker: Broker;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #target: RequestOptions;
  readonly #prefix: string;
  readonly #agents: readonly [Agent, Agent];

  constructor(broker: Broker, settings: TransportSettings, maxSockets: number) {
    const { proxy, basic } = broker;
    const url = new URL(broker.url);
    const tunnel = url.protocol === 'https:' ? proxy : undefined;
    const forwarder = tunnel ? undefined : proxy;
    this.url = broker.url;
    this.#broker = broker;
    this.#target = targetOf(forwarder ?? broker);
    this.#prefix = forwarder ? broker.url : broker.url.slice(url.origin.length);
    this.#headers = {
      ...(basic && { authorization: basic }),
      ...(forwarder && { host: url.host }),
      ...(forwarder?.basic && { 'proxy-authorization': forwarder.basic }),
      ...settings.headers,
    };
    const options = { keepAlive: true, maxSockets, timeout: IDLE_TIMEOUT_MS, lookup: rememberingLookup() };
    const createAgent = () => {
      if (tunnel) return new TunnelAgent(tunnel, { ...options, ...settings.tls });
      if (this.#target.protocol === 'https:') return new https.Agent({ ...options, ...settings.tls });
      return new http.Agent(options);
    };
    this.#agents = [createAgent(), createAgent()];
  }

  send(request: Request): Promise<Response> {
    const { method, body, token, timeoutMs, signal } = request;
    const headers = { ...this.#headers };
    if (token) {
      headers.authorization = `Bearer ${token}`;
      if (this.#broker.basic) headers['proxy-authorization'] ??= this.#broker.basic;
    }
    // A resend must not bring back a job that has been purged since.
    if (request.sent?.at !== undefined) {
      headers['x-queen-resent-after'] = String(Math.round(performance.now() - request.sent.at));
    } else if (request.sent) {
      request.sent.at = performance.now();
    }
    const agent = this.#agents[request.waits ? 1 : 0];
    let abort = () => {};
    return new Promise<Response>((resolve, reject) => {
      signal?.throwIfAborted();
      const options = { ...this.#target, path: this.#prefix + request.path, method, headers, agent };
      const outgoing = clientFor(options).request({ ...options, timeout: CONNECT_TIMEOUT_MS });
      let ended = false;
      const fail = (error: Error) => {
        ended = true;
        reject(error);
        outgoing.destroy();
      };
      abort = () => fail(signal!.reason as Error);
      signal?.addEventListener('abort', abort);
      outgoing.setTimeout(timeoutMs); // applies once the socket is connected
      outgoing.on('timeout', () => fail(new Error(NO_PROGRESS)));
      outgoing.on('error', (error: NodeJS.ErrnoException) => {
        // The other side may close an idle connection just when it is used.
        if (!ended && outgoing.reusedSocket && error.code === 'ECONNRESET') resolve(this.send(request));
        else reject(error);
      });
      outgoing.on('response', (incoming) => {
        ended = true;
        request.onHeaders?.();
        const chunks: Buffer[] = [];
        incoming.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', reject);
        incoming.on('end', () => {
          const text = (chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)).toString();
          const warnings = incoming.rawHeaders.filter(isNewWarning);
          resolve({ status: incoming.statusCode!, headers: incoming.headers, warnings, text });
        });
      });
      outgoing.end(body && Buffer.from(body)); // Node would measure and copy a string several times
    }).finally(() => signal?.removeEventListener('abort', abort));
  }

  /** Closes the idle connections. */
  close(): void {
    for (const agent of this.#agents) for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
  }
}

function targetOf({ url }: Address): RequestOptions {
  const { protocol, hostname, port } = urlToHttpOptions(new URL(url));
  return { protocol, hostname, port };
}

function clientFor({ protocol }: RequestOptions): Pick<typeof http, 'request'> {
  return protocol === 'https:' ? https : http;
}

/** Reaches an `https` broker through a proxy's CONNECT method. */
class TunnelAgent extends https.Agent {
  readonly #proxy: Address;

  constructor(proxy: Address, options: https.AgentOptions) {
    super(options);
    this.#proxy = proxy;
  }

  override createConnection(options: https.RequestOptions, done?: (error: Error | null, stream: Duplex) => void) {
    const host = options.host!;
    const path = `${isIP(host) === 6 ? `[${host}]` : host}:${options.port}`;
    const { url, basic } = this.#proxy;
    const proxy = targetOf(this.#proxy);
    const headers = { host: path, 'user-agent': USER_AGENT, ...(basic && { 'proxy-authorization': basic }) };
    const request = clientFor(proxy).request({ ...proxy, method: 'CONNECT', path, headers, agent: false });
    const timer = setTimeout(() => request.destroy(new Error(`proxy ${url} did not connect`)), CONNECT_TIMEOUT_MS);
    const finish = (error: Error | null, stream?: Duplex) => {
      clearTimeout(timer);
      done!(error, stream!);
    };
    request.on('error', finish).on('connect', ({ statusCode }, socket) => {
      if (statusCode === 200) return finish(null, tls.connect({ ...(options as tls.ConnectionOptions), socket }));
      socket.destroy();
      finish(new Error(`proxy ${url} rejected the connection (status ${statusCode})`));
    });
    request.end();
    return undefined;
  }
}
