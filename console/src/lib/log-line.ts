import { spelledOut } from './format';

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
export const printable = (text: string) => text.replace(CONTROL, spelledOut);
