// Reports a worker's health to an orchestrator such as Kubernetes, through a file, an HTTP port or both.
//
// This runs in the keeper's thread (see keeper-thread.ts), so a probe gets its response even while a handler blocks the
// application's event loop.
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { describe } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { http } from '../base/node-http.js';
import type { HealthOptions } from './common/options.js';

/** How often the health file is touched. */
const INTERVAL_MS = 1000;

/** Starts the reports that `options` asks for. Returns a function that ends them and removes the file. */
export async function reportHealth(
  options: HealthOptions,
  isHealthy: () => boolean,
  isReady: () => boolean,
  log: Logger,
): Promise<() => void> {
  const { healthFile, healthPort, healthHost, readyPath } = options;
  if (healthFile === undefined && healthPort === undefined) return () => undefined;
  const server = http.createServer((request, response) => {
    const isUnready = request.url?.split('?')[0] === readyPath && !isReady();
    const text = !isHealthy() ? 'unhealthy' : isUnready ? 'not ready' : 'ok';
    response.writeHead(text === 'ok' ? 200 : 503, { 'content-type': 'text/plain', connection: 'close' });
    response.end(`${text}\n`);
  });
  if (healthPort !== undefined) await once(server.listen(healthPort, healthHost), 'listening');

  // The write is synchronous, because handlers can fill the thread pool that asynchronous file operations need.
  const touch = () => isHealthy() && healthFile !== undefined && writeFileSync(healthFile, `${process.pid}\n`);
  touch(); // an error here, such as a missing folder, fails the worker's start
  const timer = setInterval(() => {
    try {
      touch();
    } catch (error) {
      log.error(`cannot touch the health file: ${describe(error)}`);
    }
  }, INTERVAL_MS);
  return () => {
    clearInterval(timer);
    server.close();
    if (healthFile !== undefined) rmSync(healthFile, { force: true });
  };
}
