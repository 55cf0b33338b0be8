// Facts about queues that come from other routes than the queue's own.
import { useRole } from './api';
import { useHistory, type History } from './history';
import { usePoll } from './poll';
import { v1 } from './url';

type Rates = Record<'pushPerSecond' | 'popPerSecond', number | null>;

export const RATE_MINUTES = 5;

/** Looks up the recent rates of a queue on all brokers. */
export function useRates(): (name: string) => Rates {
  type Workload = History & { rows: (Rates & { queueName: string })[]; truncated: boolean };
  const { data } = useHistory<Workload>('workload', RATE_MINUTES / 60);
  const idle = data && !data.truncated ? 0 : null; // the report omits idle queues
  return (name) => data?.rows.find((row) => row.queueName === name) ?? { pushPerSecond: idle, popPerSecond: idle };
}

interface Route {
  queue: string;
  tenant?: string | null;
  source?: string;
  split?: { source: string }[];
}

/** Matches as the broker does: `*` stands for any text, and nothing else is special. */
function matches(pattern: string, name: string) {
  const [first = '', ...literals] = pattern.split('*');
  const last = literals.pop();
  if (last === undefined) return pattern === name;
  let at = name.startsWith(first) ? first.length : Infinity;
  for (const literal of literals) {
    const found = name.indexOf(literal, at);
    if (found < 0 || found < at) return false;
    at = found + literal.length;
  }
  return name.length - at >= last.length && name.endsWith(last);
}

/** Looks up the candidate source that serves a queue on this broker. Only an admin may read the routes. */
export function useStrategies(): ((name: string, keyed: boolean) => string) | undefined {
  const url = useRole('admin') ? v1`system/candidates` : null;
  const { data } = usePoll<{ default: string; keyed: string; routes: Route[] }>(url, { atLeast: 15_000 });
  if (!data) return undefined;
  return (name, keyed) => {
    // The console does not know its tenant, so it lists every route that may be the first match.
    const sources = new Set<string | undefined>();
    for (const route of [...data.routes, { queue: '*', source: keyed ? data.keyed : data.default }]) {
      if (!matches(route.queue, name)) continue;
      sources.add(route.source ?? route.split?.map(({ source }) => source).join(' / '));
      if (!route.tenant) break;
    }
    return [...sources].join(' or ') + (sources.size > 1 ? ', by tenant' : '');
  };
}
