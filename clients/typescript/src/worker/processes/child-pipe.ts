// Sends the messages of a child process to its supervisor, which is the worker that has started it.
//
// Once the pipe is full, Node queues messages without a limit until the event loop runs. A handler that logs in a
// synchronous loop would thus use up the memory, so log lines wait here instead, in a bounded buffer.
import { UnsentLines } from '../common/unsent-lines.js';

/** The child's end of the pipe, with the log lines that wait for room in it. */
export class ChildPipe {
  readonly #lines = new UnsentLines();
  readonly #sendLine: (line: string) => void;
  #isFull = false;

  /** `sendLine` must lead to a call of `post`. */
  constructor(sendLine: (line: string) => void) {
    this.#sendLine = sendLine;
    // A send fails only if the supervisor has died. The watchdog in child.ts then ends this process.
    process.on('error', () => undefined);
  }

  /**
   * Sends a message, even if the pipe is full. It passes no callback to Node, which would keep one in memory for each
   * line of a synchronous loop.
   */
  post(message: object): void {
    if (process.send!(message) || this.#isFull) return; // `send` returns false if it has queued too much
    this.#isFull = true;
    // Learn when the pipe has room again: the callback of this empty message runs when the earlier ones have been
    // written. The supervisor ignores the message.
    process.send!({}, () => {
      this.#isFull = false;
      this.flush();
    });
  }

  /** Sends a log line, or keeps it while the pipe is full. */
  addLine(line: string): void {
    if (this.#isFull) this.#lines.add(line);
    else this.#sendLine(line);
  }

  /** Sends the waiting lines, even if the pipe is full. They must precede the save of a step, and a job's outcome. */
  flush(): void {
    for (const line of this.#lines.take()) this.#sendLine(line);
  }
}
