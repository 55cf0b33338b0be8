// Keeps the counts of a page at one moment, and says which moment that is.
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { seconds, time } from '../lib/format';
import { Pace } from '../lib/poll';
import { Store } from '../lib/store';
import { Badge } from './layout';

/** The resources of `children` reload whenever `at` changes, and not on their own. */
export function InStep({ at, children }: { at?: number; children: ComponentChildren }) {
  const [pace] = useState(() => new Store<unknown>(at));
  useEffect(() => {
    if (pace.value !== at) pace.set(at);
  }, [pace, at]);
  return <Pace.Provider value={pace}>{children}</Pace.Provider>;
}

const OLD_MS = 30_000;
const TICK_MS = 5000;

/** The time of a page's counts, with a warning once they are old. */
export function CountedAt({ at }: { at?: number }) {
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), TICK_MS);
    return () => clearInterval(timer);
  }, []);
  if (at === undefined) return null;
  if (now - at < OLD_MS) return <span>Counted at {time(new Date(at).toISOString()).slice(11)}</span>;
  return <Badge tone="warn">Counted {seconds(Math.round((now - at) / 1000))} ago</Badge>;
}
