// Ends the process group of each command: when the command exits, when its job is interrupted, and when the worker dies.
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { describe } from '../base/errors.js';
import { defaultLogger, warnOnce } from '../base/logger.js';

/** Between SIGTERM and SIGKILL. A stopping worker waits a little longer for its handlers. */
const KILL_AFTER_MS = 2000;

/** Each line of its input lists the running groups. That input ends with the worker, even after SIGKILL. */
const WATCHDOG = `
trap '' HUP INT TERM
groups=
while read -r line; do groups=$line; done
[ -n "$groups" ] || exit 0
kill -s TERM -- $groups
command -p sleep ${KILL_AFTER_MS / 1000}
kill -s KILL -- $groups`;

export class ProcessGroups {
  /** Negative, as `kill` takes them. */
  readonly #groups = new Set<number>();
  readonly #warn = warnOnce(defaultLogger);
  #watchdog?: ChildProcess;

  constructor() {
    this.#updateWatchdog();
  }

  /**
   * Resolves when `child`, which leads a group, has exited. No process of its group outlives that.
   * Returns whether `signal` has interrupted it.
   */
  async supervise(child: ChildProcess, signal: AbortSignal): Promise<boolean> {
    const group = -child.pid!;
    this.#groups.add(group);
    this.#updateWatchdog();
    let timer: NodeJS.Timeout | undefined;
    const interrupt = () => {
      kill(group, 'SIGTERM');
      timer = setTimeout(kill, KILL_AFTER_MS, group, 'SIGKILL');
    };
    const closed = once(child, 'close');
    if (signal.aborted) interrupt();
    else signal.addEventListener('abort', interrupt);
    await once(child, 'exit');
    const wasInterrupted = signal.aborted;
    signal.removeEventListener('abort', interrupt);
    clearTimeout(timer);
    kill(group, 'SIGKILL');
    this.#groups.delete(group);
    this.#updateWatchdog();
    // A process that has left the group may keep the pipes open.
    timer = setTimeout(() => child.stdio.forEach((pipe) => pipe?.destroy()), KILL_AFTER_MS);
    await closed;
    clearTimeout(timer);
    return wasInterrupted;
  }

  #updateWatchdog(): void {
    this.#watchdog ??= this.#startWatchdog();
    this.#watchdog.stdin?.write(`${[...this.#groups].join(' ')}\n`);
  }

  #startWatchdog(): ChildProcess {
    // In a session of its own, it survives a signal to the worker's group.
    const watchdog = spawn('/bin/sh', ['-c', WATCHDOG], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] });
    watchdog.on('error', (error) => this.#warn(`commands will run on if this worker is killed: ${describe(error)}`));
    watchdog.on('exit', () => (this.#watchdog = undefined));
    watchdog.stdin?.on('error', () => undefined);
    watchdog.unref();
    return watchdog;
  }
}

function kill(group: number, signal: NodeJS.Signals): void {
  try {
    process.kill(group, signal);
  } catch {
    // The group has ended.
  }
}
