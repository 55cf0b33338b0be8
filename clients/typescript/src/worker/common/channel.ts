// Remote procedure calls between two threads or processes. The worker uses a channel to the keeper, which is the thread
// that holds its leases, and one to each child process.
import { BrokerError, describe, QueenError } from '../../base/errors.js';

type Methods<Api> = Record<keyof Api, (...args: never[]) => unknown>;

/** One message: a call if it has `method`, and otherwise the response to the call `id`. */
interface Envelope {
  /** Distinguishes the channel's messages from any that a handler sends to its parent process. */
  queen: true;
  /** Missing in a call that needs no response. */
  id?: number;
  method?: string;
  args?: unknown[];
  value?: unknown;
  error?: { message: string; status?: number; code?: string };
}

/** Calls the methods of an object in another thread or process, and serves that side's calls. */
export class Channel<Remote extends Methods<Remote>> {
  readonly #post: (envelope: Envelope) => void;
  readonly #local: object;
  readonly #calls = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>();
  #nextId = 0;
  #closed?: Error;

  /**
   * `post` sends a message to the other side, and `local` has the methods that the other side may call. The owner must
   * pass each message that arrives to `receive`.
   */
  constructor(post: (envelope: object) => void, local: object) {
    this.#post = post;
    this.#local = local;
  }

  /** Calls a remote method without waiting for it. If it throws, that is an uncaught error on the other side. */
  notify<Name extends keyof Remote & string>(method: Name, ...args: Parameters<Remote[Name]>): void {
    if (!this.#closed) this.#post({ queen: true, method, args });
  }

  /** Calls a remote method, and returns its result. An error keeps only its text, and a broker's status and code. */
  call<Name extends keyof Remote & string>(method: Name, ...args: Parameters<Remote[Name]>) {
    return new Promise<Awaited<ReturnType<Remote[Name]>>>((resolve, reject) => {
      if (this.#closed) return reject(this.#closed);
      const id = this.#nextId++;
      this.#calls.set(id, { resolve, reject });
      this.#post({ queen: true, id, method, args });
    });
  }

  receive(message: unknown): void {
    // A handler may send any value to its parent process, even null. `Object` makes each safe to destructure.
    const { queen, id, method, args, value, error } = Object(message) as Envelope;
    if (!queen) return;
    if (method !== undefined) {
      const run = () => (this.#local as Record<string, (...args: unknown[]) => unknown>)[method]!(...args!);
      return void (id === undefined ? run() : this.#respond(id, run));
    }
    const call = this.#calls.get(id!);
    this.#calls.delete(id!);
    if (!error) call?.resolve(value);
    else
      call?.reject(error.status ? new BrokerError(error.message, error.status, error.code) : new Error(error.message));
  }

  /** Fails the calls in progress, and all later ones. */
  close(reason: string): void {
    this.#closed ??= new QueenError(reason);
    for (const call of this.#calls.values()) call.reject(this.#closed);
    this.#calls.clear();
  }

  async #respond(id: number, run: () => unknown): Promise<void> {
    try {
      this.#post({ queen: true, id, value: await run() });
    } catch (error) {
      const { status, code } = error instanceof BrokerError ? error : ({} as Partial<BrokerError>);
      this.#post({ queen: true, id, error: { message: describe(error), status, code } });
    }
  }
}
