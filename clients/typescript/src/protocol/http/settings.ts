// Checks the options of a connection, and completes them from the environment.
import type { ConnectionOptions } from 'node:tls';
import { http } from '../../base/node-http.js';
import { readTextFile } from '../../base/text-file.js';
import { VERSION } from '../../version.js';

export const USER_AGENT = `queen-broker-node/${VERSION}`;

export interface TransportOptions {
  /**
   * A bearer token, or a function that is called for the first token and whenever a broker rejects one.
   * The default is `QUEEN_TOKEN`.
   */
  token?: string | (() => string | Promise<string>);
  /** The tenant's UUID, unless the token names it. */
  tenant?: string;
  /** Certificates for `https` URLs. The default for `ca` is the file that `QUEEN_CA_FILE` names. */
  tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'passphrase' | 'servername'>;
  /** Sent with every request, for example to a proxy. */
  headers?: Readonly<Record<string, string>>;
}

export interface Address {
  /** Has no credentials, so it can be logged. */
  readonly url: string;
  /** The credentials of the URL, as the value of a header. */
  readonly basic?: string;
}

export interface Broker extends Address {
  readonly proxy?: Address;
}

/** Plain data, which another thread can receive. */
export interface TransportSettings {
  readonly brokers: readonly Broker[];
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: TransportOptions['tls'];
  /** If set, successful responses pass through `tagNumbers` instead of `quoteLargeIntegers`. */
  readonly numberTag?: string;
}

export function toSettings(urls: string | readonly string[] | undefined, options: TransportOptions): TransportSettings {
  const { QUEEN_URL, QUEEN_CA_FILE } = process.env;
  const brokers = [urls ?? (QUEEN_URL || 'http://127.0.0.1:6632').split(',')].flat().map((url) => {
    const address = toAddress(url.trim(), 'a broker URL');
    return { ...address, proxy: proxyFor(new URL(address.url)) };
  });
  if (brokers.length === 0) throw new TypeError('at least one broker URL is required');

  const headers: Record<string, string> = { 'content-type': 'application/json', 'user-agent': USER_AGENT };
  const extra = { ...options.headers, ...(options.tenant && { 'x-queen-tenant': options.tenant }) };
  for (const [name, value] of Object.entries(extra)) {
    http.validateHeaderName(name);
    http.validateHeaderValue(name, value);
    headers[name.toLowerCase()] = value;
  }
  const ca = options.tls?.ca ?? (QUEEN_CA_FILE ? readTextFile(QUEEN_CA_FILE) : undefined);
  if (typeof ca === 'string' && !ca.includes('-----BEGIN')) {
    throw new TypeError('tls.ca and the file QUEEN_CA_FILE must contain certificates in PEM format');
  }
  return { brokers, headers, tls: { ...options.tls, ...(ca && { ca }) } };
}

function toAddress(text: string, what: string): Address {
  if (!/^https?:\/\/[^/]/.test(text) || !URL.canParse(text)) {
    throw new TypeError(`${what} must be valid and start with http:// or https://: ${text.replace(/^.*@/s, '…@')}`);
  }
  const { origin, pathname, username, password } = new URL(text);
  const credentials = `${decode(username)}:${decode(password)}`;
  const basic = credentials === ':' ? undefined : `Basic ${Buffer.from(credentials).toString('base64')}`;
  return { url: origin + pathname.replace(/\/+$/, ''), basic };
}

/** Unlike `decodeURIComponent`, this accepts a lone percent sign. */
function decode(text: string): string {
  return new URLSearchParams(`text=${text.replace(/[+&]/g, encodeURIComponent)}`).get('text')!;
}

function proxyFor({ protocol, hostname, port }: URL): Address | undefined {
  const variable = (name: string) => process.env[name] || process.env[name.toUpperCase()];
  const proxy = variable(protocol === 'https:' ? 'https_proxy' : 'http_proxy');
  if (!proxy || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname)) return undefined;
  const names = [`.${hostname}`, `.${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`];
  const exempt = (variable('no_proxy') ?? '')
    .toLowerCase()
    .split(/[\s,]+/)
    .some((entry) => entry === '*' || names.some((name) => name.endsWith(entry.replace(/^\*?\.?/, '.'))));
  return exempt ? undefined : toAddress(proxy.includes('://') ? proxy : `http://${proxy}`, 'a proxy URL');
}
