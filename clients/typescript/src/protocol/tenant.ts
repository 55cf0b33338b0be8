import { isUnreachable, QueenError } from '../base/errors.js';
import { now } from '../base/time.js';
import { objectWith } from './http/shapes.js';
import type { Transport } from './http/transport.js';

const DEFAULT_TENANT = '00000000-0000-0000-0000-000000000001';
/** How long a tenant that no broker has confirmed is used before the next attempt. A guess. */
const RECHECK_MS = 30_000;

/** Finds the tenant of the application's HTTP requests, so that a job in a transaction gets the same. */
export class Tenant {
  readonly #transport: Transport;
  readonly #option?: string;
  #found?: Promise<string>;
  #recheckAt = Infinity;

  constructor(transport: Transport) {
    this.#transport = transport;
    this.#option = transport.settings.headers['x-queen-tenant']?.toLowerCase();
  }

  /** Returns `undefined` for the default tenant, whose SQL function needs a smaller privilege. */
  async get(): Promise<string | undefined> {
    if (now() > this.#recheckAt) [this.#found, this.#recheckAt] = [undefined, Infinity];
    const tenant = await (this.#found ??= this.#find().catch((error: unknown) => {
      this.#found = undefined;
      throw error;
    }));
    return tenant === DEFAULT_TENANT ? undefined : tenant;
  }

  async #find(): Promise<string> {
    let actual: string | undefined;
    try {
      const request = { deadline: now(), expect: objectWith('tenant') };
      actual = (await this.#transport.request<{ tenant: string }>('/auth/me', request)).tenant;
    } catch (error) {
      // The caller's transaction needs neither a broker nor a token.
      if (!isUnreachable(error)) throw error;
      this.#recheckAt = now() + RECHECK_MS;
      actual = claimOf(await this.#transport.tokens.get());
    }
    if (actual && this.#option && actual !== this.#option) {
      throw new QueenError(
        `the App names tenant ${this.#option}, but its requests act as tenant ${actual}: ` +
          'the token names that tenant, or tenancy.header is off in the broker',
      );
    }
    return actual ?? this.#option ?? DEFAULT_TENANT;
  }
}

/** Returns the tenant that a token fixes. A header replaces the default tenant. */
function claimOf(token = ''): string | undefined {
  try {
    const claims = JSON.parse(Buffer.from(token.split('.')[1]!, 'base64url').toString()) as { queen_tenant?: string };
    const tenant = claims.queen_tenant?.toLowerCase();
    return tenant === '*' || tenant === DEFAULT_TENANT ? undefined : tenant;
  } catch {
    return undefined; // there is no token, or it is not a JWT
  }
}
