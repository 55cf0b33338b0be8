// Calls an endpoint of the application for each job.
import { once } from 'node:events';
import type { ClientRequest, IncomingMessage } from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import { parseRetryAfter } from '../base/durations.js';
import { describe } from '../base/errors.js';
import { defaultLogger } from '../base/logger.js';
import { http } from '../base/node-http.js';
import { pause, within } from '../base/time.js';
import { PermanentError, Postpone, Throttled, type RunningJob } from '../index.js';
import { DelayingError } from '../jobs/outcome.js';
import { USER_AGENT } from '../protocol/http/settings.js';
import type { Worker } from '../worker/worker.js';
import { Output, toInput } from './exchange.js';

const GIVE_UP = 422;
const THROTTLED = 429;
const UNAVAILABLE = 503;
// These are guesses.
const CONNECT_MS = 5000;
const FLUSH_MS = 5000;
const PROBE_INTERVAL_MS = 1000;

class EndpointError extends DelayingError {
  override name = 'EndpointError';
}

export class Endpoint {
  readonly #url: URL;
  readonly #headers: Record<string, string>;
  #onUnreachable?: () => void;

  constructor(url: URL, secret?: string) {
    this.#url = url;
    this.#headers = {
      'content-type': 'application/json',
      'user-agent': USER_AGENT,
      ...(secret && { authorization: `Bearer ${secret}` }),
    };
  }

  /** Pauses the worker while the endpoint is down, until `stop` is aborted. At first it counts as down. */
  async watch(worker: Worker, stop: AbortSignal): Promise<void> {
    stop.addEventListener('abort', () => this.#onUnreachable?.());
    while (!stop.aborted) {
      worker.setPaused('endpoint');
      if (!(await this.#becomesReachable(worker, stop))) return;
      worker.setPaused(undefined);
      await new Promise<void>((resolve) => (this.#onUnreachable = resolve));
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
    const message = `status ${statusCode}: ${output.excerpt()}`;
    if (statusCode === GIVE_UP) throw new PermanentError(message);
    throw new EndpointError(message, statusCode === UNAVAILABLE ? parseRetryAfter(headers['retry-after']) : undefined);
  }

  async #becomesReachable(worker: Worker, stop: AbortSignal): Promise<boolean> {
    const { host } = this.#url;
    for (let isLogged = false; !stop.aborted; isLogged = true) {
      try {
        (await this.#connect(stop)).destroy();
        if (isLogged) defaultLogger.warn(`${host} is reachable, so the worker takes jobs`);
        return !stop.aborted;
      } catch (error) {
        if (stop.aborted) break;
        if (!isLogged) {
          // A worker that is killed after this line must not hold the leases of jobs that it has not sent.
          await within(FLUSH_MS, worker.flush());
          defaultLogger.warn(`taking no jobs until ${host} is reachable: ${describe(error)}`);
        }
        await pause(PROBE_INTERVAL_MS, stop);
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
