import { QueenError } from '../../base/errors.js';
import type { TransportOptions } from './settings.js';

type Token = string | undefined;

/** Keeps the current bearer token. Concurrent requests share one call of its source. */
export class Tokens {
  readonly #source: (rejected: Token) => Promise<Token>;
  #current?: Promise<Token>;

  constructor(source: (rejected: Token) => Promise<Token>) {
    this.#source = source;
  }

  static from(option: TransportOptions['token'] = process.env.QUEEN_TOKEN): Tokens {
    if (typeof option === 'function') return new Tokens(async () => clean(await option()));
    const token = Promise.resolve(clean(option));
    return new Tokens(() => token);
  }

  get(rejected?: string): Promise<Token> {
    return (this.#current ??= this.#source(rejected).catch((error: unknown) => {
      this.#current = undefined;
      throw error;
    }));
  }

  /** Returns the successor of a token that a broker has rejected, which may be the same. */
  async replace(rejected: string): Promise<Token> {
    const current = this.#current;
    if ((await current) === rejected && this.#current === current) this.#current = undefined;
    return this.get(rejected);
  }
}

/** A token from a file often ends with a newline. */
function clean(token: Token): Token {
  const trimmed = token?.trim() || undefined;
  if (trimmed && /[^ -~]/.test(trimmed)) throw new QueenError('the token has a character that a header cannot carry');
  return trimmed;
}
