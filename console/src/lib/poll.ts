import { createContext } from 'preact';
import { useContext, useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { isNotFound, isTransient, request } from './api';
import { Store, useStore } from './store';

/** Milliseconds between refreshes; 0 turns them off. */
export const interval = new Store(Number(localStorage.getItem('queen.interval') ?? 2000));
interval.addEventListener('change', () => localStorage.setItem('queen.interval', String(interval.value)));

export const refreshes = new Store(0);
export const refresh = () => refreshes.set(refreshes.value + 1);
document.addEventListener('visibilitychange', () => {
  if (!document.hidden && interval.value > 0) refresh();
});

/** An expensive request waits this many times its own duration before it repeats. */
const BACKOFF = 5;
const TIMEOUT_MS = 60_000;
/** The pause before a failed request is repeated, even if refreshing is off. */
export const RETRY_MS = 2000;

/** Inside a provider, a resource repeats its request when the store changes, so that it keeps step with the page. */
export const Pace = createContext<Store<unknown> | null>(null);
/** A resource with a longer interval, such as the history of a chart, keeps its own pace. */
const MAX_PACED_MS = 10_000;

/** After a failed refresh, `data` still holds the last response, unless the resource no longer exists. */
export interface Resource<T> {
  data?: T;
  error?: Error;
  /** When `data` arrived, in milliseconds since the epoch. */
  at?: number;
}

interface Options {
  parse?: (text: string) => unknown;
  /** Replaces the request and `parse`, for a resource that takes several requests. */
  load?: (url: string, init: RequestInit) => Promise<unknown>;
  /** Completes the URL before each request, for parameters that depend on the time. */
  resolve?: (url: string) => string;
  /** The shortest interval in milliseconds. With Infinity, only refresh() repeats the request. */
  atLeast?: number;
  /** Makes the request a POST, for the routes that read with one. */
  body?: string;
}

/** Fetches `url`, and repeats the request while the tab is visible. A null `url` fetches nothing. */
export function usePoll<T>(
  url: string | null,
  { parse = JSON.parse, load, resolve, atLeast = 0, body }: Options = {},
): Resource<T> {
  const key = `${url} ${body}`;
  const [state, setState] = useState<Resource<T> & { key: string }>({ key });
  const every = Math.max(useStore(interval) || Infinity, atLeast);
  const round = useStore(refreshes);
  const pace = useContext(Pace);
  const leader = atLeast <= MAX_PACED_MS ? pace : null;
  useEffect(() => {
    if (url === null) return undefined;
    const controller = new AbortController();
    let timer: number | undefined;
    const poll = async () => {
      const start = performance.now();
      let result: Resource<T>;
      try {
        const signal = AbortSignal.any([controller.signal, AbortSignal.timeout(TIMEOUT_MS)]);
        const [target, init] = [resolve?.(url) ?? url, { signal, body, method: body ? 'POST' : 'GET' }];
        result = { data: (load ? await load(target, init) : parse(await request(target, init))) as T, at: Date.now() };
      } catch (error) {
        result = { error: error as Error };
      }
      if (controller.signal.aborted) return;
      const isGone = isNotFound(result.error);
      setState((last) => ({ key, ...(last.key === key && !isGone && { data: last.data, at: last.at }), ...result }));
      const failed = isTransient(result.error);
      const pause = Math.max(failed ? RETRY_MS : every, Math.min(BACKOFF * (performance.now() - start), TIMEOUT_MS));
      if (leader && !failed)
        leader.addEventListener('change', () => void poll(), { once: true, signal: controller.signal });
      else if (pause < Infinity && (failed || !document.hidden)) timer = setTimeout(() => void poll(), pause);
    };
    void poll();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [key, url, body, parse, load, resolve, every, round, leader]);
  return state.key === key ? state : {};
}

export interface Sample<T> {
  /** Seconds since the epoch. */
  time: number;
  value: T;
}

const MAX_SAMPLES = 300;

/** The recent values of a polled resource, oldest first. */
export function useSamples<T>(value: T | undefined): Sample<T>[] {
  const samples = useRef<Sample<T>[]>([]);
  return useMemo(() => {
    if (value !== undefined)
      samples.current = [...samples.current, { time: Date.now() / 1000, value }].slice(-MAX_SAMPLES);
    return samples.current;
  }, [value]);
}

/**
 * The growth of `counter` between samples, per second or per unit of growth in `per`.
 * The result is null where it is undefined or a counter was reset.
 */
export function rates<T>(samples: Sample<T>[], counter: (value: T) => number, per?: (value: T) => number) {
  return samples.map((now, index) => {
    const last = samples[index - 1];
    if (!last) return null;
    const growth = counter(now.value) - counter(last.value);
    const base = per ? per(now.value) - per(last.value) : now.time - last.time;
    return growth >= 0 && base > 0 ? growth / base : null;
  });
}
