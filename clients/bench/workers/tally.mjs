// The body of every job, and the events that measure.py reads. tally.py is the same for Python.
import { writeSync } from 'node:fs';

/** Seconds on the monotonic clock that all processes share. */
export function now() {
  return Number(process.hrtime.bigint()) / 1e9;
}

/** @param {string} event @param {object} [fields] */
export function emit(event, fields) {
  writeSync(1, `${JSON.stringify({ event, time: now(), ...fields })}\n`);
}

/** Waits while keys.py analyzes the tables and reads the servers' CPU time. */
export async function filled() {
  const alive = setInterval(() => undefined, 1000);
  await new Promise((resolve) => process.once('SIGUSR2', resolve) && emit('filled'));
  clearInterval(alive);
}

export class Tally {
  #runs;
  #total = 0;

  /** @param {number} jobs */
  constructor(jobs) {
    this.#runs = new Uint8ClampedArray(jobs).fill(0);
  }

  /** @param {number} n */
  count(n) {
    this.#runs[n]++;
    if (this.#total++ === 0) emit('first');
    if (this.#total % (this.#runs.length / 10) === 0) emit('tenth');
  }

  report() {
    emit('report', { once: this.#runs.filter((runs) => runs === 1).length });
  }
}
