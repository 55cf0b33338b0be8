// Calls an endpoint of the application for each job.
import { once } from 'node:events';
import http, { type ClientRequest, type IncomingMessage } from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError, Postpone, Throttled, type App, type RunningJob, type WorkOptions } from '../index.js';
import { Output, toInput } from './exchange.js';

const GIVE_UP = 422;
const THROTTLED = 429;
// Both are guesses.
const CONNECT_MS = 5000;
const PROBE_INTERVAL_MS = 1000;

class EndpointError extends Error {
  override name = 'EndpointError';
}

export class Endpoint {
  readonly #url: URL;
  readonly #headers: Record<string, string>;
  #onUnreachable?: () => void;

  constructor(url: URL, secret?: string) {
    this.#url = url;
    this.#headers = { 'content-type': 'application/json', ...(secret && { authorization: `Bearer ${secret}` }) };
  }

  /** Runs a worker whenever the endpoint takes connections, until `stop` is aborted or the worker has drained. */
  async work(app: App, options: WorkOptions, stop: AbortSignal): Promise<void> {
    while (await this.#becomesReachable(stop)) {
      const paused = new AbortController();
      const pause = (this.#onUnreachable = () => paused.abort());
      stop.addEventListener('abort', pause);
      await app.work({ ...options, signal: paused.signal });
      stop.removeEventListener('abort', pause);
      if (!paused.signal.aborted) return;
    }
  }

  async call(job: RunningJob): Promise<unknown> {
    const request = await this.#connect(job.signal).catch(() => {
      this.#onUnreachable?.();
      throw new Postpone(PROBE_INTERVAL_MS); // the job has not been sent
    });
    const [response] = (await once(request.end(toInput(job)), 'response')) as [IncomingMessage];
    const output = new Output(response);
    await finished(response);
    const { statusCode = 0, headers } = response;
    if (statusCode >= 200 && statusCode < 300) return output.result;
    if (statusCode === THROTTLED) throw Throttled.fromRetryAfter(headers['retry-after']);
    throw new (statusCode === GIVE_UP ? PermanentError : EndpointError)(`status ${statusCode}: ${output.excerpt}`);
  }

  async #becomesReachable(stop: AbortSignal): Promise<boolean> {
    for (let isLogged = false; !stop.aborted; isLogged = true) {
      try {
        (await this.#connect(stop)).destroy();
        return !stop.aborted;
      } catch (error) {
        if (!isLogged)
          console.error(`queen-broker: taking no jobs until ${this.#url.host} is reachable: ${String(error)}`);
        await sleep(PROBE_INTERVAL_MS);
      }
    }
    return false;
  }

  /** Each job gets a new connection. The reset of an idle one would look like a crash of its handler. */
  async #connect(signal: AbortSignal): Promise<ClientRequest> {
    const isSecure = this.#url.protocol === 'https:';
    const request = (isSecure ? https : http).request(this.#url, {
      method: 'POST',
      headers: this.#headers,
      agent: false,
      signal,
    });
    const timer = setTimeout(() => request.destroy(new Error('the connection has timed out')), CONNECT_MS);
    await new Promise((resolve, reject) => {
      request
        .on('error', reject)
        .once('socket', (socket: Socket) => socket.once(isSecure ? 'secureConnect' : 'connect', resolve));
    }).finally(() => clearTimeout(timer));
    return request;
  }
}
