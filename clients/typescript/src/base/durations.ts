// Durations and times, in each form that the API takes.

const UNIT_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const DURATION = /^(\d+(?:\.\d+)?) ?(ms|s|m|h|d)$/;
/** Without an offset, the time would depend on the machine's zone. */
const ISO_TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/;
/** HTTP's asctime form and ISO text may name no zone. In a header, they are in GMT. */
const WITHOUT_ZONE = /[T ]\d\d?:\d\d(:[\d.]+)?( \d{4})?$/;

/** A number in the option's own unit, or text such as `30s` and `5m`. */
export type Duration = number | `${number}${keyof typeof UNIT_MS}`;
/** Text is in ISO 8601, with a time zone. */
export type Time = Date | string;

/** Returns milliseconds, or `undefined` unless the value is text with a unit. */
export function parseDuration(value: unknown): number | undefined {
  const match = typeof value === 'string' && DURATION.exec(value);
  return match ? Math.round(Number(match[1]) * UNIT_MS[match[2] as keyof typeof UNIT_MS]) : undefined;
}

export function isNumericText(value: unknown): value is string {
  return typeof value === 'string' && value.trim() !== '' && Number.isFinite(Number(value));
}

/** Returns milliseconds since the epoch. */
export function toTime(name: string, time: Time): number {
  const ms = typeof time === 'string' ? ISO_TIME.test(time) && Date.parse(time) : time?.getTime?.();
  if (ms !== false && Number.isFinite(ms)) return ms;
  throw new TypeError(`${name} must be a valid Date, or ISO text with a time zone`);
}

function withZone(time: Time): Time {
  if (typeof time !== 'string' || !WITHOUT_ZONE.test(time)) return time;
  return ISO_TIME.test(`${time}Z`) ? `${time}Z` : `${time} GMT`;
}

/** Returns the milliseconds that a Retry-After header asks for, or `undefined` if it is not valid. */
export function parseRetryAfter(header?: string | number | Date | null): number | undefined {
  if (header == null) return undefined;
  if (typeof header === 'number' || isNumericText(header)) return +header >= 0 ? +header * 1000 : undefined;
  const ms = parseDuration(header) ?? new Date(withZone(header)).getTime() - Date.now();
  return Number.isNaN(ms) ? undefined : Math.max(ms, 0);
}
