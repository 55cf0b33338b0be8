// A bounded buffer for the stored log of one job. Lines wait in it for the request to the broker (report/output.ts),
// and in a child process for room in its pipe (processes/child-pipe.ts).
import { takeBatch } from '../../protocol/request-size.js';

/** How many characters of a job's log may wait. The broker would not keep more. */
const MAX_LOG = 2 ** 20;
/** The most characters in one item of a request. The broker deletes old lines by whole items. */
const MAX_ITEM = 2 ** 16;

/** Removes as many lines or values from the start of `entries` as one item of a request holds. */
export function takeItem(entries: string[]): string[] {
  return takeBatch(entries, ({ length }) => length, MAX_ITEM);
}

/** The lines of one job that wait to be sent. When full, it drops the oldest, which the broker would delete anyway. */
export class UnsentLines {
  #lines: string[] = [];
  #length = 0;

  add(line: string): void {
    this.#lines.push(line);
    this.#length += line.length;
    // Drop a whole item's worth of lines at a time, because removing the start of a long array is slow.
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
