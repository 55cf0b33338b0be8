import type { Removal } from './queue-state.js';

/** Adds up the responses to a removal. */
export function toRemoval(pages: Removal[], unfinished = false): Removal {
  const sum = (read: (page: Removal) => number | undefined) => pages.reduce((all, page) => all + (read(page) ?? 0), 0);
  const names = (field: 'schedules' | 'paths') => [...new Set(pages.flatMap((page) => page[field] ?? []))].sort();
  const totals = {
    removed: sum((page) => page.removed),
    started: sum((page) => page.started),
    scheduled: sum((page) => page.scheduled),
  };
  if (!unfinished) return totals;
  return {
    ...totals,
    states: {
      waiting: sum((page) => page.states?.waiting),
      scheduled: sum((page) => page.states?.scheduled),
      retrying: sum((page) => page.states?.retrying),
      suspended: sum((page) => page.states?.suspended),
    },
    cancelled: sum((page) => page.cancelled),
    schedules: names('schedules'),
    paths: names('paths'),
  };
}
