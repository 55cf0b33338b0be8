// Reads a job's log as it grows, and keeps its newest lines.
import { useMemo } from 'preact/hooks';
import { request } from './api';
import type { LogLine } from './log-line';
import { extendRuns, type Run } from './log-steps';
import { usePoll } from './poll';
import { query, v1 } from './url';

/** Consecutive lines. Only the last block changes, so the others are rendered once. */
export interface Block {
  lines: LogLine[];
  size: number;
}

export interface Log {
  blocks: Block[];
  runs: Run[];
}

const EMPTY: Log = { blocks: [], runs: [] };

/** A size counts characters, and ROW_SIZE for each row of text. The blocks hold more than the broker's 1 MiB. */
const ROW_SIZE = 40;
const BLOCK_SIZE = 16_384;
const MAX_SIZE = 2_500_000;

/** About twice the pages of a full log. It ends a poll even if the job writes faster than the browser reads. */
const MAX_PAGES = 32;

/** Less than the size of any full log, whose lines may have many more bytes than characters. */
const FULL_SIZE = 100_000;

const sizeOf = (blocks: Block[]) => blocks.reduce((sum, { size }) => sum + size, 0);

export const hasStart = ({ blocks }: Log) => blocks[0]?.lines[0]?.event === 'attemptStarted';

/** A short log lacks its start for another reason, such as a worker that does not log the start of an attempt. */
export const hasDroppedStart = (log: Log) => !hasStart(log) && sizeOf(log.blocks) > FULL_SIZE;

const lastOffset = ({ blocks }: Log) => blocks.at(-1)?.lines.at(-1)?.offset;

function extendBlocks(earlier: Block[], lines: LogLine[]): Block[] {
  const blocks = [...earlier];
  for (const line of lines) {
    const size = line.text.length + ROW_SIZE * line.text.split('\n').length;
    const last = blocks.at(-1);
    if (!last || last.size >= BLOCK_SIZE) blocks.push({ lines: [line], size });
    else blocks[blocks.length - 1] = { lines: [...last.lines, line], size: last.size + size };
  }
  let total = sizeOf(blocks);
  while (total > MAX_SIZE) total -= blocks.shift()?.size ?? 0;
  return blocks;
}

function extend(log: Log, lines: LogLine[]): Log {
  if (!lines[0]) return log;
  // After a gap, the broker has deleted unread lines, which may have ended any step or attempt.
  const { blocks, runs } = lastOffset(log) === lines[0].offset - 1 ? log : EMPTY;
  return { blocks: extendBlocks(blocks, lines), runs: extendRuns(runs, lines) };
}

function createReader() {
  let log = EMPTY;
  return async (url: string, init: RequestInit) => {
    for (let pages = 0; pages < MAX_PAGES; pages++) {
      const response = await request(url + query({ after: lastOffset(log) }), init);
      const { lines, more } = JSON.parse(response) as { lines: LogLine[]; more: boolean };
      log = extend(log, lines);
      if (!more) break;
    }
    return log;
  };
}

/** Polls even after the job's end, because a retry continues the log. The component needs a `key` for each job. */
export function useLog(queue: string, jobId: string, exists: boolean) {
  return usePoll<Log>(exists ? v1`jobs/${queue}/${jobId}/log` : null, { load: useMemo(createReader, []) });
}
