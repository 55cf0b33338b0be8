import { takeBatch } from '../../protocol/request-size.js';

/** The unsent characters of a job's log. The broker keeps no more. */
const MAX_LOG = 2 ** 20;
/** In characters. The broker deletes old lines by the item. */
const MAX_ITEM = 2 ** 16;

/** Removes as many lines or values from the start of `entries` as one item of a request holds. */
export function takeItem(entries: string[]): string[] {
  return takeBatch(entries, ({ length }) => length, MAX_ITEM);
}

/** The lines of one job that wait to be sent. It drops the oldest, which the broker would delete anyway. */
export class UnsentLines {
  #lines: string[] = [];
  #length = 0;

  add(line: string): void {
    this.#lines.push(line);
    this.#length += line.length;
    // In steps, because removing the start of a long array is slow.
    if (this.#length > MAX_LOG + MAX_ITEM) this.#length -= takeItem(this.#lines).join('').length;
  }

  /** Removes all lines, and returns them oldest first. */
  take(): string[] {
    const lines = this.#lines;
    this.#lines = [];
    this.#length = 0;
    return lines;
  }
}
