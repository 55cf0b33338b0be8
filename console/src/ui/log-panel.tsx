// A scrolling log that follows its end until the reader scrolls up.
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Block } from '../lib/log';
import { printable, type LogLine } from '../lib/log-line';

const clock = new Intl.DateTimeFormat('sv', { timeStyle: 'medium' });

function renderLine({ at, level, event, step, text, attempt }: LogLine) {
  return (
    <p data-level={level} data-event={event}>
      <time title={at}>{clock.format(Date.parse(at) || 0)} </time>
      {level !== 'info' && <b>{level} </b>}
      {step !== null && <i>{`[${printable(step)}] `}</i>}
      <span>{printable(event ? text.replace(/^attempt /, `attempt ${attempt} `) : text)}</span>
    </p>
  );
}

/** This many blocks at the end fill the panel. The browser lays out earlier ones only when they come into view. */
const EAGER_BLOCKS = 2;

function Lines({ lines, startsLazy }: { lines: LogLine[]; startsLazy: boolean }) {
  const [lazy] = useState(startsLazy); // a later change would make the browser lose the reader's position
  return useMemo(() => <div class={lazy ? 'lazy' : undefined}>{lines.map(renderLine)}</div>, [lines, lazy]);
}

/** Allows for the fractional positions of a zoomed page. */
const NEAR_END_PX = 4;

const isAtEnd = ({ scrollHeight, scrollTop, clientHeight }: Element) =>
  scrollHeight - scrollTop - clientHeight < NEAR_END_PX;

export function LogPanel({ blocks }: { blocks: Block[] }) {
  const panel = useRef<HTMLDivElement>(null);
  const [follows, setFollows] = useState(true);
  useLayoutEffect(() => {
    if (!follows) return undefined;
    const scrollToEnd = () => panel.current?.scrollTo(0, panel.current.scrollHeight);
    scrollToEnd();
    addEventListener('resize', scrollToEnd);
    return () => removeEventListener('resize', scrollToEnd);
  }, [blocks, follows]);
  return (
    <div class="log">
      <div
        ref={panel}
        role="log"
        aria-label="Lines"
        aria-live="off"
        tabIndex={0}
        onScroll={({ currentTarget }) => setFollows(isAtEnd(currentTarget))}
      >
        {blocks.map(({ lines }, index) => (
          <Lines key={lines[0]?.offset} lines={lines} startsLazy={index < blocks.length - EAGER_BLOCKS} />
        ))}
      </div>
      {!follows && <button onClick={() => setFollows(true)}>Go to end</button>}
    </div>
  );
}
