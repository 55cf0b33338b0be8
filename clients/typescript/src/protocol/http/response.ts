// Tells the broker's responses from those of a proxy, whose status says nothing about the request.
import { parseRetryAfter } from '../../base/durations.js';
import { fixNames } from '../../base/error-names.js';
import { BrokerError, hasStatus } from '../../base/errors.js';
import type { Response } from './link.js';
import type { Shape } from './shapes.js';

/** A response that is not the broker's own. It counts as an outage. */
export class ForeignResponse extends Error {
  constructor(
    { status, text }: Response,
    readonly retryAfterMs: number,
  ) {
    const excerpt = text.slice(0, 1000).replace(/(<[^>]*>|[\s\p{C}])+/gu, ' ');
    super(`the response is not a broker's (status ${status}): ${excerpt.trim().slice(0, 100)}`);
  }
}

fixNames({ ForeignResponse });

/** @throws BrokerError, ForeignResponse */
export function parse(response: Response, expect: Shape): unknown {
  const { status, text, headers } = response;
  let body: unknown = null;
  try {
    body = status === 204 ? undefined : JSON.parse(text);
  } catch {
    // This is a proxy's page.
  }
  if (status < 300 && expect(body)) return body;

  const retryAfterMs = parseRetryAfter(headers['retry-after']) ?? 0;
  if (status >= 400) {
    const { error, code, detail } = Object(body) as Record<string, unknown>;
    if (typeof error === 'string' && typeof code === 'string') {
      const reason = typeof detail === 'string' && detail ? `${error}: ${detail}` : error;
      throw new BrokerError(`${reason} (status ${status})`, status, code, retryAfterMs);
    }
    // The database has failed to store some items of a batch.
    if (Array.isArray(body) && expect(body)) {
      const reason = (body as { error?: string }[]).find((item) => item.error)?.error;
      throw new BrokerError(`${reason} (status ${status})`, status, undefined, retryAfterMs);
    }
    // The same body would never pass, but its parts may.
    if (status === 413) throw new BrokerError('a proxy rejected the request as too large (status 413)', status);
  }
  throw new ForeignResponse(response, retryAfterMs);
}

export function isUnknownRoute(error: unknown): boolean {
  return hasStatus(error, 404) && error.code === 'no_such_route';
}

/** Whether a 404 is about the queue or job, and not about the route. */
export function isNotFound(error: unknown): boolean {
  return hasStatus(error, 404) && !isUnknownRoute(error);
}

export function ignoreUnknownJob(error: unknown): undefined {
  if (isNotFound(error)) return undefined;
  throw error;
}
