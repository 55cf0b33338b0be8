// Durations and times, in each form that the API takes.

const UNIT_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const DURATION = /^(\d+(?:\.\d+)?) ?(ms|s|m|h|d)$/;
/** Without an offset, the time would depend on the machine's zone. */
const ISO_TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/;
/** HTTP's asctime form and ISO text may name no zone. In a header, they are in GMT. */
const WITHOUT_ZONE = /[T ]\d\d?:\d\d(:[\d.]+)?( \d{4})?$/;
/** `Date.parse` skips unknown words and guesses missing parts: to it, `invoice 4711` is a year. */
const MONTH =
  '(jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(tember)?|oct(ober)?|(nov|dec)(ember)?)';
const WEEKDAY = '(mon|tues?|wed(nes)?|thu(rs)?|fri|sat(ur)?|sun)(day)?,? *';
const CLOCK = String.raw`\d\d?:\d\d(:[\d.]+)?( [ap]m)?( ?(z|utc?|gmt|[ecmp][sd]t))?( ?[+-]\d\d(:?\d\d)?)?`;
const DAY = String.raw`\d{4}[-/]\d\d[-/]\d\d|(\d\d?[ -]${MONTH}|${MONTH} +\d\d?,?( ${CLOCK})?)[ -](\d\d){1,2}`;
const WHOLE_DATE = new RegExp(String.raw`^(${WEEKDAY})?(${DAY})([t ]${CLOCK}( \([^)]*\))?)?$`, 'i');

/** A number in the option's own unit, text such as `30s` and `5m`, or a `Temporal.Duration`. */
export type Duration = number | `${number}${keyof typeof UNIT_MS}` | { total(unit: 'milliseconds'): number };
/** Text is in ISO 8601, with a time zone. The last is a `Temporal.Instant` or `Temporal.ZonedDateTime`. */
export type Time = Date | string | { readonly epochMilliseconds: number };

/** Returns milliseconds, or `undefined` unless the value is text with a unit or a `Temporal.Duration`. */
export function parseDuration(value: unknown): number | undefined {
  const duration = value as Partial<Extract<Duration, object>> | null | undefined;
  if (typeof duration?.total === 'function') return duration.total('milliseconds');
  const match = typeof value === 'string' && DURATION.exec(value);
  return match ? Math.round(Number(match[1]) * UNIT_MS[match[2] as keyof typeof UNIT_MS]) : undefined;
}

export function isNumericText(value: unknown): value is string {
  return typeof value === 'string' && value.trim() !== '' && Number.isFinite(Number(value));
}

/** `Date.parse` takes 30 February for a day in March. */
function hasDay(isoTime: string): boolean {
  return new Date(isoTime.slice(0, 10)).getUTCDate() === Number(isoTime.slice(8, 10));
}

/** Returns milliseconds since the epoch. */
export function toTime(name: string, time: Time): number {
  const instant = time as Partial<Date & { epochMilliseconds: number }> | undefined;
  const ms =
    typeof time === 'string'
      ? ISO_TIME.test(time) && hasDay(time) && Date.parse(time)
      : (instant?.epochMilliseconds ?? instant?.getTime?.());
  if (typeof ms === 'number' && Number.isFinite(ms)) return ms;
  throw new TypeError(`${name} must be a valid Date, or ISO text with a time zone`);
}

/** Returns milliseconds since the epoch, or `NaN` unless the whole text is a date. */
function parseDate(time: string | Date): number {
  if (typeof time !== 'string') return new Date(time).getTime();
  const text = time.trim();
  if (!WHOLE_DATE.test(text)) return NaN;
  if (!WITHOUT_ZONE.test(text)) return Date.parse(text);
  return Date.parse(ISO_TIME.test(`${text}Z`) ? `${text}Z` : `${text} GMT`);
}

/** Returns the milliseconds that a Retry-After header asks for, or `undefined` if it is not valid. */
export function parseRetryAfter(header?: string | number | Date | null): number | undefined {
  if (header == null) return undefined;
  if (typeof header === 'number' || isNumericText(header)) return +header >= 0 ? +header * 1000 : undefined;
  const ms = parseDuration(header) ?? parseDate(header) - Date.now();
  return Number.isNaN(ms) ? undefined : Math.max(ms, 0);
}
