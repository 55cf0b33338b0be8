// Real workers of both libraries, a service that their jobs call, and a database clock that jumps.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { eventually } from '../support/eventually.mjs';
import { range } from './support.mjs';

/** Waits longer than usual, because workers and the broker report some events only periodically. */
export const until = (probe) => eventually(probe, { timeoutMs: 90_000 });

/** Responds to the jobs of a queue at once, unless the test has blocked that queue. */
export class Service {
  #waiting = new Map();
  #server = createServer((request, response) => {
    const waiting = this.#waiting.get(request.url.slice(1));
    if (waiting) waiting.push(response);
    else response.end();
  });

  async listen() {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${this.#server.address().port}`;
  }

  block = (queue) => this.#waiting.set(queue, []);
  holds = (queue, jobs) => until(() => this.#waiting.get(queue).length >= jobs);

  async release(queue, jobs) {
    await this.holds(queue, jobs);
    for (const response of this.#waiting.get(queue).splice(0, jobs)) response.end();
  }

  close() {
    this.#server.close().closeAllConnections();
  }
}

const PROGRAMS = { py: ['/usr/bin/python3', 'shop.py'], ts: [process.execPath, 'shop.mjs'] };

/** The processes of the application in one language. Its queues start with `py-` or `ts-`. */
export class Shop {
  log = '';
  #processes = [];
  #producer;
  #receipts;

  constructor(language, env) {
    Object.assign(this, { language, env });
    this.#producer = this.start();
    this.#receipts = createInterface({ input: this.#producer.stdout })[Symbol.asyncIterator]();
  }

  queue = (name) => `${this.language}-${name}`;

  start(...queues) {
    const [program, file] = PROGRAMS[this.language];
    const cwd = fileURLToPath(new URL('shop', import.meta.url));
    const child = spawn(program, [file, ...queues.map(this.queue)], { cwd, env: { ...process.env, ...this.env } });
    child.stderr.on('data', (text) => (this.log += text));
    child.stdout.resume();
    this.#processes.push(child);
    return child;
  }

  /** `counts` says how many jobs of each task. */
  async enqueue(counts, args) {
    for (const [task, count] of Object.entries(counts)) {
      this.#producer.stdin.write(`${JSON.stringify([task, range(count).map((n) => ({ n, ...args }))])}\n`);
      assert.equal((await this.#receipts.next()).value, 'enqueued', this.log);
    }
  }

  stop() {
    for (const child of this.#processes) child.kill('SIGKILL');
  }
}

/** Between its jumps, the clock runs this many times slower, so that a slow machine stages the same minutes. */
const SLOWDOWN = 50;

/**
 * Workers renew their leases and report in real time, so a jump of the clock does both for those that are alive.
 * Reading the clock takes a shared lock, so that no transaction spans a jump.
 */
export class Clock {
  minutes = 0;
  #start = Date.now();

  constructor(api) {
    this.api = api;
    const start = `to_timestamp(${this.#start / 1000})`;
    api.sql(`
      create sequence public.minutes minvalue 0;
      select setval('public.minutes', 0);
      create or replace function queen._clock() returns timestamptz language plpgsql as $$ begin
        perform pg_advisory_xact_lock_shared(1, 1);
        return ${start} + (clock_timestamp() - ${start}) / ${SLOWDOWN}
          + pg_sequence_last_value('public.minutes') * interval '1 minute';
      end $$`);
  }

  now = () => this.#start + (Date.now() - this.#start) / SLOWDOWN + this.minutes * 60_000;

  /** `served` are the queues whose workers are alive. */
  skipMinute(served) {
    const names = `'{${served.join()}}'::text[]`;
    const queues = `select id from queen.queues where split_part(name, '$', 1) = any (${names})`;
    const partitions = `select id from queen.log_partitions where queue_id in (${queues})`;
    this.minutes += 1;
    this.api.sql(`
      set lock_timeout = '200ms';
      do $$ begin loop begin
        perform pg_advisory_xact_lock(1, 1);
        update queen.log_consumers set full_until = full_until + '1 minute'
        where full_until is not null and partition_id in (${partitions});
        update queen.log_runs set visible_at = visible_at + '1 minute'
        where state = 'leased' and partition_id in (${partitions});
        update queen.queue_events set at = at + '1 minute' where kind = 'polled' and queue_id in (${queues});
        update queen.workers set seen_at = seen_at + '1 minute' where queues && ${names};
        perform setval('public.minutes', ${this.minutes});
        return;
      exception when lock_not_available or deadlock_detected then null; -- lets the other transaction finish
      end; end loop; end $$`);
  }
}
