// Sends the messages of a child process to its supervisor. Once the pipe is full, Node queues messages without a limit
// until the event loop runs, which a handler that logs in a synchronous loop prevents. Log lines therefore wait here.
import { UnsentLines } from '../common/unsent-lines.js';

export class ChildPipe {
  readonly #lines = new UnsentLines();
  readonly #sendLine: (line: string) => void;
  #isFull = false;

  /** `sendLine` must lead to a call of `post`. */
  constructor(sendLine: (line: string) => void) {
    this.#sendLine = sendLine;
    // A message is lost only if the supervisor has died, which the watchdog notices.
    process.on('error', () => undefined);
  }

  /** Never drops the message. It passes no callback to Node, which would keep one for each line of a synchronous loop. */
  post(message: object): void {
    if (process.send!(message) || this.#isFull) return;
    this.#isFull = true;
    // The supervisor ignores this message. Its callback runs when the earlier ones have been written.
    process.send!({}, () => {
      this.#isFull = false;
      this.flush();
    });
  }

  addLine(line: string): void {
    if (this.#isFull) this.#lines.add(line);
    else this.#sendLine(line);
  }

  /** Sends the waiting lines, even if the pipe is full. They must precede the save of a step, and a job's outcome. */
  flush(): void {
    for (const line of this.#lines.take()) this.#sendLine(line);
  }
}
