import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { request } from './api';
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

/** After a failed refresh, `data` still holds the last response. */
export interface Resource<T> {
  data?: T;
  error?: Error;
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
        result = { data: (load ? await load(target, init) : parse(await request(target, init))) as T };
      } catch (error) {
        result = { error: error as Error };
      }
      if (controller.signal.aborted) return;
      setState((last) => ({ key, data: last.key === key ? last.data : undefined, ...result }));
      const pause = Math.max(every, Math.min(BACKOFF * (performance.now() - start), TIMEOUT_MS));
      if (pause < Infinity && !document.hidden) timer = setTimeout(() => void poll(), pause);
    };
    void poll();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [key, url, body, parse, load, resolve, every, round]);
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
