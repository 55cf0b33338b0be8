// Limits the size of the messages that are being sent. Further ones wait for room, in the order of their calls.
import { BufferFullError, UnavailableError } from '../base/errors.js';

interface Waiter {
  readonly size: number;
  start(): void;
  reject(error: unknown): void;
  next?: Waiter;
}

export class SendBuffer {
  readonly #maxBytes: number;
  #bytes = 0;
  #first?: Waiter;
  #last?: Waiter;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Calls `send` as soon as there is room, which its message holds until the promise has settled. */
  add<Result>(size: number, send: () => Promise<Result>): Promise<Result> {
    if (!this.#first && this.#fits(size)) return this.#hold(size, send);
    return new Promise((resolve, reject) => {
      const waiter = { size, start: () => resolve(this.#hold(size, send)), reject };
      if (this.#last) this.#last.next = waiter;
      else this.#first = waiter;
      this.#last = waiter;
    });
  }

  #fits(size: number): boolean {
    return this.#bytes === 0 || this.#bytes + size <= this.#maxBytes;
  }

  async #hold<Result>(size: number, send: () => Promise<Result>): Promise<Result> {
    this.#bytes += size;
    try {
      return await send();
    } catch (error) {
      // In an outage, the waiting messages would otherwise take ever more memory, and each buffer a timeout.
      while (error instanceof UnavailableError && this.#first) {
        this.#take().reject(new BufferFullError(`no broker has taken the earlier messages: ${error.message}`));
      }
      throw error;
    } finally {
      this.#bytes -= size;
      while (this.#first && this.#fits(this.#first.size)) this.#take().start();
    }
  }

  #take(): Waiter {
    const waiter = this.#first!;
    this.#first = waiter.next;
    if (!this.#first) this.#last = undefined;
    return waiter;
  }
}
