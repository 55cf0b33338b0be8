// The broker of the Node.js tests. QUEEND names the program, and QUEEN_TEST_DATA_FOLDER the script data-folder.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { eventually } from './eventually.mjs';
import { Process } from './process.mjs';

const READY = /ready on (https?:\/\/127\.0\.0\.1:\d+)\s/;

// A test that fails may never stop its broker.
const running = new Set();
process.on('exit', () => running.forEach((child) => child.kill('SIGTERM')));

/** A queend that listens on loopback, with its configuration `file` and its `data` in a temporary folder. */
export class Broker {
  /** `config` is YAML. The broker has an embedded database, or uses that of the broker `beside`. */
  static async start({ config = '', beside } = {}) {
    const broker = new this();
    broker.folder = mkdtempSync(`${tmpdir()}/queen-node-`);
    chmodSync(broker.folder, 0o755); // the database of root's broker runs as another user
    broker.file = `${broker.folder}/queen.yaml`;
    broker.data = `${broker.folder}/data`;
    broker.database = beside?.database ?? `postgresql://queen@/queen?host=${broker.data}/run`;
    const database = beside ? `database: {url: "${broker.database}"}\n` : '';
    writeFileSync(broker.file, database + config);
    if (!beside) await promisify(execFile)(process.env.QUEEN_TEST_DATA_FOLDER, [broker.data]);
    await broker.launch();
    return broker;
  }

  /** Starts the process, at its earlier address if it has had one, and waits until it is ready. */
  async launch() {
    const port = this.url ? new URL(this.url).port : '0';
    const queend = new Process([process.env.QUEEND, '--config', this.file, '--data', this.data, '--port', port]);
    this.process = queend;
    running.add(queend.child);
    queend.child.on('exit', () => running.delete(queend.child));
    await queend.until(() => READY.test(queend.output) || queend.ended);
    assert.ok(!queend.ended, `queend ended with ${queend.status}:\n${queend.output}`);
    [, this.url] = READY.exec(queend.output);
  }

  /** Stops the broker as an operator does, and starts it again. */
  async restart() {
    const status = await this.process.stop();
    assert.equal(status, 0, `queend ended with ${status}:\n${this.process.output}`);
    await this.launch();
  }

  async kill() {
    await this.process.stop('SIGKILL');
  }

  /** Stops the broker and removes its files. Fails if a client has sent something that the broker ignores. */
  async stop() {
    await this.process.stop();
    rmSync(this.folder, { recursive: true });
    const [ignored] = /^.*warning="unknown .*$/m.exec(this.process.output) ?? [];
    if (ignored) throw new Error(ignored);
  }

  /** Returns the value of a Prometheus series, or 0 if the series does not exist. */
  async metric(series) {
    const page = await (await fetch(`${this.url}/metrics/prometheus`)).text();
    const line = page.split('\n').find((each) => each.startsWith(`${series} `));
    return line ? Number(line.slice(series.length)) : 0;
  }

  /** Waits until a series has at least this value. */
  async reaches(series, least) {
    await eventually(async () => (await this.metric(series)) >= least, { describe: () => `${series} >= ${least}` });
  }
}
