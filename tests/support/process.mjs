import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { eventually } from './eventually.mjs';

/** A process. Its lines of JSON are `events`, and `output` has all that it prints. */
export class Process {
  events = [];
  output = '';

  constructor([command, ...args], options = {}) {
    this.child = spawn(command, args, { ...options, env: { ...process.env, ...options.env } });
    this.closed = once(this.child, 'close').then(([status, signal]) => (this.status = status ?? signal));
    for (const input of [this.child.stdout, this.child.stderr]) {
      createInterface({ input }).on('line', (line) => {
        this.output += `${line}\n`;
        if (line.startsWith('{"event"')) this.events.push(JSON.parse(line));
      });
    }
  }

  get ended() {
    return this.status !== undefined;
  }

  until(condition) {
    return eventually(condition, { describe: () => `${condition}\n${this.output.slice(-3000)}` });
  }

  find(name) {
    return this.events.filter(({ event }) => event === name);
  }

  /** Returns the events of this name when there are at least `count`. */
  wait(name, count = 1) {
    return this.until(() => this.find(name).length >= count && this.find(name));
  }

  printed(pattern) {
    return this.until(() => pattern.exec(this.output));
  }

  /** Waits for the end, and returns the exit status or the name of the signal. */
  async exit() {
    await this.until(() => this.ended);
    return this.status;
  }

  stop(signal = 'SIGTERM') {
    this.child.kill(signal);
    return this.exit();
  }
}
