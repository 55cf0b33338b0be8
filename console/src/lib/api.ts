import { parseExact } from './json';
import { Store, useStore } from './store';

export interface Identity {
  user_id: string;
  role: string;
  standalone: boolean;
}

/** `identity` is null until the broker has accepted the token; `problem` says why it did not. */
export const session = new Store<{ identity: Identity | null; problem?: ApiError }>({ identity: null });
const TOKEN = 'queen.token';

export class ApiError extends Error {
  /** `status` is 0 if there was no response. `invalid` names the fields that the broker has rejected. */
  constructor(
    readonly status: number,
    message: string,
    readonly invalid: string[] = [],
  ) {
    super(message);
  }
}

/** Whether a proxy or the user's token denies access. */
export const isForbidden = (error?: Error) => error instanceof ApiError && error.status === 403;

export const isNotFound = (error?: unknown) => error instanceof ApiError && error.status === 404;

/** Whether the same request may succeed later, as after a restart of the broker. */
export const isTransient = (error?: Error) =>
  error instanceof ApiError && (error.status === 0 || error.status === 429 || error.status >= 500);

function errorOf(response: Response, body: string): ApiError {
  try {
    // A push reports its errors per item.
    const [first] = [JSON.parse(body)].flat() as Record<string, string>[];
    const text = first?.detail ?? first?.error ?? first?.reason;
    if (text) return new ApiError(response.status, text, [first?.invalid ?? []].flat());
  } catch {
    // A proxy's error page is not JSON, so the status has to do.
  }
  return new ApiError(response.status, `HTTP ${response.status} ${response.statusText}`);
}

/** The broker's warnings about changes. The dialog that made a change shows and clears them. */
export const warnings = new Set<string>();

export async function request(url: string, init: RequestInit = {}): Promise<string> {
  const token = sessionStorage.getItem(TOKEN);
  const headers = { 'X-Queen-Console': '1', ...(token && { Authorization: `Bearer ${token}` }) };
  let response, body;
  try {
    response = await fetch(url, { ...init, headers, cache: 'no-store' });
    body = await response.text();
  } catch {
    throw new ApiError(0, 'The broker did not respond.');
  }
  const warning = response.headers.get('x-queen-warning');
  if (warning && init.method && init.method !== 'GET') warnings.add(warning);
  if (response.ok) return body;
  const error = errorOf(response, body);
  if (response.status === 401 && session.value.identity) session.set({ identity: null, problem: error });
  throw error;
}

/** Returns the JSON of a response. Numbers that a double would round keep their text. */
export const read = async <T>(url: string, init: RequestInit) => parseExact(await request(url, init)) as T;

/** A string `body` is sent as it is. */
export async function send<T>(
  method: 'GET' | 'POST' | 'PUT' | 'DELETE',
  url: string,
  body?: object | string,
): Promise<T> {
  return JSON.parse(await request(url, { method, body: typeof body === 'string' ? body : JSON.stringify(body) })) as T;
}

/** The roles of applications and scrapers. Every page needs reports that they cannot read. */
const CANNOT_READ = ['write-only', 'produce-consume', 'metrics'];

/** Asks the broker who the user is. An empty token signs out. */
export async function signIn(token = sessionStorage.getItem(TOKEN) ?? '') {
  sessionStorage.setItem(TOKEN, token.replace(/^\s*bearer\s|[^!-~]/gi, ''));
  try {
    const [me, status] = await Promise.allSettled([send<Identity>('GET', 'auth/me'), token && request('status')]);
    if (me.status === 'fulfilled' && CANNOT_READ.includes(me.value.role))
      throw new ApiError(
        403,
        `The role ${me.value.role} cannot read reports. Use a read-only, read-write or admin token.`,
      );
    if (status.status === 'rejected') throw status.reason; // unlike auth/me, it says what is wrong with a token
    if (me.status === 'rejected') throw me.reason;
    session.set({ identity: me.value });
  } catch (error) {
    const problem = error as ApiError;
    session.set({ identity: null, problem: problem.status === 401 && !token ? new ApiError(401, '') : problem });
  }
}

export type Role = 'read-only' | 'read-write' | 'admin';

export function useRole(needed: Role): boolean {
  const role = useStore(session).identity?.role;
  return role === 'admin' || role === needed || (role === 'read-write' && needed === 'read-only');
}
