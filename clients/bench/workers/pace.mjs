// One process of a steady load. Each process runs jobs, and the first also enqueues them.
// SIGUSR1 begins the load. SIGUSR2 asks for the event "runs", with the jobs that this process has enqueued and started.
import { setTimeout } from 'node:timers/promises';
import pg from 'pg';
import { emit, now } from './tally.mjs';

/**
 * @typedef {object} Job
 * @property {number} n
 * @property {number} at when it was enqueued
 * @property {number} until when the load ends
 *
 * @typedef {(job: Job, connection?: pg.PoolClient) => Promise<unknown>} Enqueue For callers, it awaits the result.
 */

const SEEDS = { duration: 1, arrival: 2, key: 3 };

/**
 * Returns a number from 0 to below 1 that is the same in every run. The constants are those of MurmurHash3's finalizer.
 * @param {keyof typeof SEEDS} purpose @param {number} n
 */
export function random(purpose, n) {
  let bits = 4 * n + SEEDS[purpose];
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return ((bits ^ (bits >>> 16)) >>> 0) / 2 ** 32;
}

export class Pace {
  #enqueue;
  /** @type {number[]} */
  #enqueued = [];
  /** @type {[n: number, enqueuedAt: number, startedAt: number][]} */
  #started = [];

  /** @param {string} load JSON, as `Load` in systems.py writes it @param {Enqueue} enqueue */
  constructor(load, enqueue) {
    this.load = JSON.parse(load);
    this.#enqueue = this.load.kind === 'sql' ? inTransaction(this.load.database, enqueue) : enqueue;
  }

  /** The body of every job. @param {Job} job */
  async handle({ n, at, until }) {
    const { kind, size, job_ms: longestMs } = this.load;
    this.#started.push([n, at, now()]);
    if (longestMs > 0) await setTimeout(Math.round(random('duration', n) * longestMs));
    if (kind === 'chains' && now() < until) await this.#send(n + size, until);
  }

  /** Call this once the worker runs. */
  listen() {
    process.on('SIGUSR1', () => void this.#produce());
    // The line is too long for the single write of `emit`.
    process.on('SIGUSR2', () =>
      console.log(JSON.stringify({ event: 'runs', enqueued: this.#enqueued, started: this.#started })),
    );
    emit('ready');
  }

  async #produce() {
    const { kind, size, arrivals, seconds } = this.load;
    const until = now() + seconds;
    const calls = [];
    if (kind === 'chains' || kind === 'callers') {
      for (let n = 0; n < size; n++) calls.push(kind === 'chains' ? this.#send(n, until) : this.#call(n, until));
    } else {
      // A slow job does not delay the next one, which would hide its cost.
      for (let n = 0, due = now(); due < until; n++) {
        const wait = due - now();
        if (wait > 0) await setTimeout(wait * 1000);
        calls.push(this.#send(n, until));
        due += (arrivals === 'random' ? -Math.log(1 - random('arrival', n)) : 1) / size;
      }
    }
    await Promise.all(calls);
    emit('produced');
  }

  /** @param {number} first @param {number} until */
  async #call(first, until) {
    for (let n = first; now() < until; n += this.load.size) await this.#send(n, until);
  }

  /** @param {number} n @param {number} until */
  #send(n, until) {
    this.#enqueued.push(n);
    return this.#enqueue({ n, at: now(), until });
  }
}

/** @param {string} connectionString @param {Enqueue} enqueue @returns {Enqueue} */
function inTransaction(connectionString, enqueue) {
  const pool = new pg.Pool({ connectionString });
  return async (job) => {
    const connection = await pool.connect();
    await connection.query('BEGIN');
    await enqueue(job, connection);
    await connection.query('COMMIT');
    connection.release();
  };
}
