// The broker's rules for the times of a schedule. A scenario compares the two.
import type { Operation } from '../protocol/schedules.js';

interface Field {
  readonly label: string;
  readonly min: number;
  readonly max: number;
  readonly names?: string;
}

const DAY: Field = { label: 'day of month', min: 1, max: 31 };
const MONTH: Field = { label: 'month', min: 1, max: 12, names: 'jan feb mar apr may jun jul aug sep oct nov dec' };
const WEEKDAY: Field = { label: 'day of week', min: 0, max: 7, names: 'sun mon tue wed thu fri sat' };
const FIELDS = [{ label: 'minute', min: 0, max: 59 }, { label: 'hour', min: 0, max: 23 }, DAY, MONTH, WEEKDAY];
const NICKNAMES = ['@yearly', '@annually', '@monthly', '@weekly', '@daily', '@midnight', '@hourly'];
const MONTH_LENGTHS = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
const ITEM = /^(?:\*|(\w+)(?:-(\w+))?)(?:\/(\d+))?$/;
const ZONE = /^(UTC|Etc\/GMT(-1[34]|[+-](1[0-2]|[0-9]))|[A-Za-z]+(\/[A-Za-z_-]+){1,2})$/;

type Recurrence = Partial<Pick<Operation, 'cron' | 'timezone' | 'everyMs'>>;

/** Returns why every broker would reject these times. The longest interval is a setting. */
export function recurrenceError({ cron, timezone, everyMs }: Recurrence): string | undefined {
  if (cron != null && everyMs != null) return 'everyMs and cron cannot be combined';
  if (cron != null) return cronError(cron) ?? zoneError(timezone ?? 'UTC');
  if (!Number.isInteger(everyMs) || everyMs! < 1000) return 'everyMs must be a whole number of at least 1000';
  return timezone == null ? undefined : 'timezone requires cron';
}

function cronError(cron: string): string | undefined {
  if (Buffer.byteLength(cron) > 512) return 'cron must not exceed 512 bytes';
  const text = cron.trim().toLowerCase();
  if (NICKNAMES.includes(text)) return undefined;
  const words = text.split(/[ \t]+/);
  if (words.length !== FIELDS.length)
    return 'cron must have five fields: minute, hour, day of month, month and day of week';
  const itemsOf = (field: Field) => {
    const word = words[FIELDS.indexOf(field)]!;
    return word === '?' && (field === DAY || field === WEEKDAY) ? ['*'] : word.split(',');
  };
  for (const field of FIELDS) {
    const invalid = itemsOf(field).find((item) => valuesOf(field, item).length === 0);
    if (invalid === undefined) continue;
    const { label, min, max } = field;
    return `cron: '${invalid}' is not a valid ${label}; use *, values from ${min} to ${max}, ascending ranges and steps`;
  }
  const allOf = (field: Field) => itemsOf(field).flatMap((item) => valuesOf(field, item));
  const isEitherDay = [DAY, WEEKDAY].every((field) => !itemsOf(field)[0]!.startsWith('*'));
  const firstDay = Math.min(...allOf(DAY));
  const hasDate = allOf(MONTH).some((month) => firstDay <= MONTH_LENGTHS[month - 1]!);
  return hasDate || isEitherDay ? undefined : 'cron matches no date';
}

/** Reads `*`, `a` or `a-b`, each with an optional `/step`. An invalid item has no values. */
function valuesOf(field: Field, item: string): number[] {
  if (field === DAY && item === 'l') return [0]; // every month has a last day
  const match = ITEM.exec(item);
  if (!match) return [];
  const [, start, end, stride] = match;
  const first = start ? valueOf(field, start) : field.min;
  let last = stride || !start ? field.max : first;
  if (end) last = valueOf(field, end);
  if (field === WEEKDAY && first && last === 0) last = 7; // as in fri-sun
  const step = Number(stride ?? 1);
  if (first === undefined || last === undefined || step < 1 || step > field.max - field.min + 1) return [];
  const values = [];
  for (let value = first; value <= last; value += step) values.push(value);
  return values;
}

function valueOf({ min, max, names = '' }: Field, text: string): number | undefined {
  const index = names.split(' ').indexOf(text);
  if (index >= 0) return min + index;
  return /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max ? Number(text) : undefined;
}

function zoneError(timeZone: string): string | undefined {
  if (!ZONE.test(timeZone)) return 'timezone must be UTC or an IANA name such as Europe/Rome';
  try {
    if (timeZone !== 'UTC') new Intl.DateTimeFormat('en', { timeZone });
    return undefined;
  } catch {
    return `time zone "${timeZone}" not recognized`;
  }
}
