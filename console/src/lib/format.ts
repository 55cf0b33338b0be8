const whole = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

export const NONE = '–';

function orNone<T>(format: (value: T) => string) {
  return (value: T | null | undefined) => (value == null || Number.isNaN(value) ? NONE : format(value));
}

/** Formats a value in the largest unit that it reaches. The units are in descending order. */
function scaled(units: [size: number, name: string][], zero: string) {
  return orNone((value: number) => {
    const unit = units.find(([size]) => value >= size);
    return unit ? `${Number((value / unit[0]).toPrecision(3))} ${unit[1]}` : zero;
  });
}

export const count = orNone((value: number) => whole.format(value));
export const compact = orNone((value: number) => short.format(value));
/** For whole numbers, whose axes have no fractions. */
export const compactCount: typeof compact = (value) => compact(value);
export const perSecond = orNone((value: number) => `${short.format(value)}/s`);
export const percent = orNone((value: number) => `${short.format(value)}%`);
export const bytes = scaled(
  [
    [2 ** 40, 'TiB'],
    [2 ** 30, 'GiB'],
    [2 ** 20, 'MiB'],
    [2 ** 10, 'KiB'],
    [1, 'B'],
  ],
  '0 B',
);
export const mebibytes = orNone((value: number) => bytes(value * 2 ** 20));

const belowMinute = scaled(
  [
    [1, 's'],
    [1e-3, 'ms'],
    [1e-6, 'µs'],
  ],
  '0 s',
);

/** Each unit of time with the next smaller one, largest first. */
const UNIT_PAIRS = [
  [86400, 'd', 3600, 'h'],
  [3600, 'h', 60, 'min'],
  [60, 'min', 1, 's'],
] as const;

/** From a minute on, a duration has two whole units, as in "6 min 38 s". */
export const seconds = orNone((value: number) => {
  const units = UNIT_PAIRS.find(([size]) => Math.round(value) >= size);
  if (!units) return belowMinute(value);
  const [size, name, minorSize, minorName] = units;
  const total = Math.round(value);
  const minor = Math.floor((total % size) / minorSize);
  return `${count(Math.floor(total / size))} ${name}${minor > 0 ? ` ${minor} ${minorName}` : ''}`;
});
export const duration = orNone((milliseconds: number) => seconds(milliseconds / 1000));

/** Local time as "2026-01-31 14:05:09", which is the Swedish format. */
export const time = orNone((iso: string) => new Date(iso).toLocaleString('sv'));

/** The time from `start` until `end`, or until now in whole seconds. */
export function since(start?: string | null, end?: string | number) {
  const elapsed = (new Date(end ?? Date.now()).getTime() - Date.parse(start ?? '')) / 1000;
  return seconds(end ? elapsed : Math.round(elapsed));
}

export interface Recurrence {
  everyMs?: number | null;
  cron?: string | null;
  timezone?: string | null;
}

export function recurrence({ everyMs, cron, timezone }: Recurrence) {
  if (everyMs) return `Every ${seconds(everyMs / 1000)}`;
  return cron ? `${cron} (${timezone ?? 'UTC'})` : 'No';
}

export const QUEUE_MODE = '__QUEUE_MODE__';

export const plural = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
export const groupName = (name: string) => (name === QUEUE_MODE ? '(default)' : name);
export const clip = (text: string, length: number) => (text.length > length ? `${text.slice(0, length)}…` : text);

/** The escape of a character, such as `\x1b` or `\u202e`. */
export function spelledOut(character: string) {
  const code = character.charCodeAt(0).toString(16);
  return code.length > 2 ? `\\u${code.padStart(4, '0')}` : `\\x${code.padStart(2, '0')}`;
}

/** Converts the value of a datetime-local input. The API reports an invalid one. */
export const toIso = (local?: string) => local && (new Date(local).toJSON() ?? local);
