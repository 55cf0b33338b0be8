// A broker, a proxy and programs that use the library. Everything listens on loopback, and is stopped by process id.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { App } from 'queen-broker';
import { Broker } from '../../support/broker.mjs';
import { eventually } from '../../support/eventually.mjs';
import { Process } from '../../support/process.mjs';

export const LIBRARY = fileURLToPath(new URL('../..', import.meta.url));
export const WORK = process.env.QUEEN_CLIENTS_WORK;
export const ROOT = process.env.QUEEN_CLIENTS_ROOT;
/** The options of a suite whose tests mostly wait. */
export const PARALLEL = { concurrency: 4 };

export async function listen(t, server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return server.address().port;
}

/** A broker with the requests that set up and inspect the library's queues. */
export class JobBroker extends Broker {
  async call(path, body, { method = body ? 'POST' : 'GET', headers } = {}) {
    const response = await fetch(`${this.url}/api/v1/${path}`, { method, headers, body: body && JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${text}`);
    return JSON.parse(text || '{}');
  }

  /** Creates a queue with a new name. */
  async queue(options = {}) {
    const queue = randomUUID();
    await this.call('configure', { queue, options: { ordering: 'none', leaseTime: 600, ...options } });
    return queue;
  }

  enqueue(queue, task, list = [{}]) {
    return this.call('push', { items: list.map((args) => ({ queue, payload: { task, args } })) });
  }

  async take(queue, headers) {
    return (await this.call(`pop/queue/${queue}?autoAck=true&batch=100&wait=true`, undefined, { headers })).messages;
  }

  async options(queue) {
    return (await this.call(`resources/queues/${queue}`)).options;
  }

  /** Waits until these numbers of unfinished messages are not leased, and are. */
  depthIs(queue, pending, processing) {
    return eventually(async () => {
      const depth = await this.call(`resources/queues/${queue}/depth`);
      return depth.pending === pending && depth.processing === processing;
    });
  }

  /** Waits for `count` dead letters, and returns their errors. */
  deadLetters(queue, count) {
    return eventually(async () => {
      const { messages } = await this.call(`dlq?queue=${queue}`);
      return messages.length >= count && messages.map((each) => each.errorMessage);
    });
  }

  async timerKeys(queue) {
    return (await this.call(`timers/${queue}`)).rows.map((row) => row.timerKey);
  }
}

/** The broker that the tests share. main.mjs stops it. */
export const broker = await JobBroker.start();

let secondStopped = Promise.resolve();

/** Tests take turns, because an embedded database has connections for only two brokers. */
export function secondBroker(t, config) {
  const started = secondStopped.then(() => JobBroker.start({ config, beside: broker }));
  secondStopped = new Promise((resolve) => t.after(() => started.then((second) => second.stop()).finally(resolve)));
  return started;
}

/** An App in this process. `app.logged` has its log, and its workers end with the test. */
export function createApp(t, options = {}, url = broker.url) {
  const logged = [];
  const level = (name) => (message) => logged.push(`${name}: ${message}`);
  const app = new App(url, { logger: { info: level('info'), warn: level('warn'), error: level('error') }, ...options });
  return Object.assign(app, {
    logged,
    logs: (pattern) => eventually(() => logged.find((line) => pattern.test(line)), { describe: () => logged }),
    serve(workOptions) {
      const worker = app.start({ graceMs: 0, ...workOptions });
      t.after(() => worker.stop());
      return worker;
    },
  });
}

/**
 * A proxy in front of the shared broker. `fault(request, response)` returns true if it has responded.
 * A request has its `route`, its `body` as text, and `forward`. `prefix` is the path of the proxy's URL.
 */
export async function createProxy(t, fault = () => false, prefix = '') {
  const requests = [];
  const server = http.createServer(async (request, response) => {
    const path = request.url.replace(/^http:\/\/[^/]*/, '').slice(prefix.length);
    request.route = path.replace('/api/v1', '').split(/[/?]/)[1];
    request.body = String(await buffer(request).catch(() => ''));
    request.forward = async () => {
      const upstream = http.request(broker.url + path, { method: request.method, agent: false }).end(request.body);
      response.on('close', () => upstream.destroy());
      const [incoming] = await once(upstream, 'response');
      return { status: incoming.statusCode, content: await buffer(incoming) };
    };
    requests.push(request);
    try {
      if (await fault(request, response)) return;
      const { status, content } = await request.forward();
      response.writeHead(status).end(content);
    } catch {
      response.destroy(); // the client has gone
    }
  });
  const port = await listen(t, server);
  const to = (route) => requests.filter((request) => request.route === route);
  return { url: `http://127.0.0.1:${port}${prefix}`, port, server, requests, to };
}

/** The working directory of a test's programs, which has their gates. They are killed when the test ends. */
export function createFolder(t, parent = tmpdir()) {
  const path = `${parent}/queen-test-${randomUUID()}`;
  mkdirSync(path);
  const processes = [];
  t.after(async () => {
    await Promise.all(processes.map((each) => each.stop('SIGKILL')));
    rmSync(path, { recursive: true });
  });
  return {
    path,
    write(name, text = '') {
      writeFileSync(`${path}/${name}`, text);
      return `${path}/${name}`;
    },
    run(command, env) {
      processes.push(new Process(command, { cwd: path, env: { QUEEN_URL: broker.url, ...env } }));
      return processes.at(-1);
    },
  };
}

export const APPLICATION = fileURLToPath(new URL('application.mjs', import.meta.url));
export const CLI = ['node', `${LIBRARY}/dist/cli.js`];

/** Runs `queen-broker worker` for application.mjs. `settings` has its `queues` and the options of its tasks. */
export function startWorker(folder, settings, flags = '', env = {}) {
  const command = [...CLI, 'worker', APPLICATION, ...flags.split(' ').filter(Boolean)];
  return folder.run(command, { SETTINGS: JSON.stringify(settings), ...env });
}
