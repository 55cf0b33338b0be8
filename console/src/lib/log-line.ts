export interface LogLine {
  offset: number;
  at: string;
  text: string;
  level: 'debug' | 'info' | 'warning' | 'error';
  attempt: number;
  worker: string | null;
  step: string | null;
  /** Only the worker's own lines have one. */
  event?: `${'attempt' | 'step'}${'Started' | 'Ended'}`;
  durationMs?: number;
}

const CONTROL = /(?![\t\n]|\r\n)[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;

/** Spells out the characters that would be invisible or would reorder the text. Tabs and line ends stay. */
export function printable(text: string) {
  return text.replace(CONTROL, (character) => {
    const code = character.charCodeAt(0).toString(16);
    return code.length > 2 ? `\\u${code.padStart(4, '0')}` : `\\x${code.padStart(2, '0')}`;
  });
}
