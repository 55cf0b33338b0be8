// The library with the real drivers, bundlers, runtimes and test runners, which stack/package.json installs.
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename } from 'node:path';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { storePinoLine } from 'queen-broker';
import { checkBlocking } from './blocking.mjs';
import { APPLICATION, broker, createApp, createFolder, LIBRARY, ROOT, WORK } from './support.mjs';
import { secureBroker } from './surroundings.mjs';

const STACK = `${WORK}/stack`;
const load = createRequire(`${STACK}/`);
const BUN = `${STACK}/node_modules/@oven/bun-linux-${process.arch === 'arm64' ? 'aarch64' : 'x64'}/bin/bun`;

const config = {
  host: `${broker.data}/run`,
  user: 'queen',
  database: 'queen',
};
const createPostgres = () => load('postgres').default(config);
const createPool = () => new (load('pg').Pool)(config);

/** Each returns the driver's pool, its way to run a function in a transaction, and its way to close. */
const DRIVERS = {
  Drizzle() {
    const db = load('drizzle-orm/node-postgres').drizzle(createPool());
    return [db, (body) => db.transaction(body), () => db.$client.end()];
  },
  'Drizzle on postgres.js'() {
    const db = load('drizzle-orm/postgres-js').drizzle(createPostgres());
    return [db, (body) => db.transaction(body), () => db.$client.end()];
  },
  async Prisma(t) {
    const command = [
      'node',
      `${STACK}/node_modules/prisma/build/index.js`,
      'generate',
      `--schema=${STACK}/schema.prisma`,
    ];
    // Generating a client needs no engine, and naming one keeps Prisma from downloading it.
    const generate = createFolder(t, STACK).run(command, {
      CHECKPOINT_DISABLE: '1',
      PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false',
    });
    assert.equal(await generate.exit(), 0, generate.output);
    const db = new (load('@prisma/client').PrismaClient)({
      adapter: new (load('@prisma/adapter-pg').PrismaPg)(config),
    });
    return [db, (body) => db.$transaction(body, { timeout: 60_000 }), () => db.$disconnect()];
  },
  Kysely() {
    const { Kysely, PostgresDialect, CamelCasePlugin } = load('kysely');
    const db = new Kysely({ dialect: new PostgresDialect({ pool: createPool() }), plugins: [new CamelCasePlugin()] });
    return [db, (body) => db.transaction().execute(body), () => db.destroy()];
  },
  Knex() {
    const db = load('knex')({ client: 'pg', connection: config });
    return [db, (body) => db.transaction(body), () => db.destroy()];
  },
  'postgres.js'() {
    const sql = createPostgres();
    return [sql, (body) => sql.begin(body), () => sql.end()];
  },
};

/** Bundles a worker into a folder from which no package can be found. */
async function bundle(t, file, format) {
  const folder = createFolder(t);
  const contents = `import { app } from ${JSON.stringify(APPLICATION)};
    app.work({ processes: Number(process.argv[2]) || undefined }).then(() => process.exit(0));`;
  const options = { bundle: true, minify: true, platform: 'node', format, outfile: `${folder.path}/${file}` };
  await build({ ...options, stdin: { contents, resolveDir: LIBRARY } });
  return folder;
}

export default function () {
  it('stores what a handler logs through pino', async (t) => {
    const written = [];
    const log = load('pino')(
      {
        redact: ['password'],
        base: null,
        timestamp: false,
        hooks: { streamWrite: (line) => storePinoLine(line.replace('key', '***')) },
      },
      { write: (line) => written.push(line) },
    );
    const app = createApp(t, { storeLogs: true });
    const task = app.task('noisy', { queue: await broker.queue(), track: true }, () => {
      log.debug('hidden');
      log.child({ user: 1 }).warn('asking %d with key', 2);
      log.info({ password: 'sesame' });
      log.error(Object.assign(new Error('hung up'), { stack: 'its stack' }));
    });
    const handle = await task.enqueue({});
    await app.work({ drain: true });
    const lines = (await handle.logs()).filter(({ event }) => !event).map(({ level, text }) => `${level} ${text}`);
    assert.deepEqual(lines, [
      'warning asking 2 with ***',
      'info {"level":30,"password":"[Redacted]"}',
      'error hung up\nits stack',
    ]);
    assert.equal(written.length, 3);
  });

  for (const options of [{ errorKey: 'error' }, { nestedKey: 'data' }, { errorKey: 'error', nestedKey: 'data' }]) {
    it(`stores the redacted stack and no other field with pino's ${Object.keys(options).join(' and ')}`, async (t) => {
      const hooks = { streamWrite: (line) => storePinoLine(line.replaceAll('sesame', '***')) };
      const log = load('pino')({ ...options, hooks }, { write() {} }).child({ user: { name: 'ada' } });
      const error = Object.assign(new Error('hung up'), { stack: 'the stack of sesame', card: '4242' });
      const app = createApp(t, { storeLogs: true });
      const task = app.task('noisy', { queue: await broker.queue(), track: true }, () => {
        log.error(error);
        log.error({ order: { id: 1 }, [options.errorKey ?? 'err']: error, last: {} }, 'failed');
        log.info({ deploy: { stack: 'a field' }, response: { err: { stack: 'another' } } }, 'no error');
        log.error({ cause: error }, 'another key');
      });
      const handle = await task.enqueue({});
      await app.work({ drain: true });
      assert.deepEqual(
        (await handle.logs()).filter(({ event }) => !event).map(({ text }) => text),
        ['hung up\nthe stack of ***', 'failed\nthe stack of ***', 'no error', 'another key'],
      );
    });
  }

  it("stores a stack that pino's serializer has split into lines, and a level by its name", async (t) => {
    const serializers = { err: () => ({ stack: ['at one', 'at two'] }) };
    const formatters = { level: (level) => ({ level }) };
    const log = load('pino')({ serializers, formatters, hooks: { streamWrite: storePinoLine } }, { write() {} });
    const app = createApp(t, { storeLogs: true });
    const task = app.task('noisy', { queue: await broker.queue(), track: true }, () => log.error(new Error('hung up')));
    const handle = await task.enqueue({});
    await app.work({ drain: true });
    const { level, text } = (await handle.logs()).find(({ event }) => !event);
    assert.deepEqual([level, text], ['error', 'hung up\nat one,at two']);
  });

  it("runs only the newest code under Vite, with the manual's recipe", async (t) => {
    const [, recipe] = /```js\n(.*?)```/s.exec(readFileSync(`${ROOT}/docs/workers/reloading.md`, 'utf8'));
    const queue = await broker.queue({ leaseTime: 5 });
    const folder = createFolder(t, STACK);
    const save = (version) =>
      folder.write(
        'jobs.js',
        `import { App } from 'queen-broker';
        const app = new App();
        app.task('version', { queue: '${queue}', track: true }, () => ${version});
        ${recipe}
        console.log('loaded version ${version}');`,
      );
    folder.write(
      'server.mjs',
      `import { createServer } from 'vite';
      const server = { middlewareMode: true, ws: false };
      const vite = await createServer({ server, appType: 'custom', ssr: { external: ['queen-broker'] } });
      setInterval(() => vite.ssrLoadModule('/jobs.js'), 50); // as each request does`,
    );
    save(0);
    const server = folder.run(['node', 'server.mjs']);
    const task = createApp(t).task('version', { queue, track: true });
    for (let version = 0; version < 4; save(++version)) {
      await server.printed(new RegExp(`loaded version ${version}`));
      const results = Array.from({ length: 20 }, async () => (await task.enqueue({})).result());
      assert.deepEqual(new Set(await Promise.all(results)), new Set([version]));
    }
  });

  for (const [name, open] of Object.entries(DRIVERS)) {
    it(`enqueues in a transaction of ${name}`, async (t) => {
      const [pool, inTransaction, close] = await open(t);
      t.after(close);
      const task = createApp(t).task('step', { queue: await broker.queue() });
      const args = { text: `it's $1 ? \\ "😀"` };
      await assert.rejects(task.enqueue(args, { connection: pool }), /is a pool/);
      const rollBack = async (connection) => {
        await task.enqueue({ text: 'rolled back' }, { connection });
        throw new Error('roll back');
      };
      await assert.rejects(inTransaction(rollBack), /roll back/);
      await inTransaction((connection) => task.enqueue(args, { connection }));
      assert.deepEqual(
        (await broker.take(task.queue)).map(({ data }) => data.args),
        [args],
      );
    });
  }

  for (const [runtime, file, format] of [
    ['node', 'worker.mjs', 'esm'],
    ['node', 'worker.cjs', 'cjs'],
    [BUN, 'bun.mjs', 'esm'],
  ]) {
    const environment = (queue) => ({ SETTINGS: JSON.stringify({ queues: [queue] }), DO_NOT_TRACK: '1' });
    it(`keeps its leases while a handler blocks in the bundle ${file}`, async (t) => {
      const start = (folder, queue, url) => folder.run([runtime, file], { ...environment(queue), QUEEN_URL: url });
      await checkBlocking(t, start, await bundle(t, file, format));
    });

    it(`has child processes and TLS in the bundle ${file}`, async (t) => {
      const [folder, queue] = [await bundle(t, file, format), await broker.queue({ retryLimit: 0 })];
      const { url } = await secureBroker(t, folder);
      for (const task of ['crash', 'quick']) await broker.enqueue(queue, task);
      const worker = folder.run([runtime, file, '1'], { ...environment(queue), QUEEN_URL: url, QUEEN_CA_FILE: 'crt' });
      await worker.wait('end');
      assert.equal(await worker.stop(), 0);
      assert.deepEqual(await broker.deadLetters(queue, 1), ["the job's process exited with status 70"]);
    });
  }

  it('runs its command on Bun', async (t) => {
    const queue = await broker.queue();
    await broker.enqueue(queue, 'quick');
    const command = [BUN, `${LIBRARY}/dist/cli.js`, 'worker', APPLICATION, '--drain', '--processes', '1'];
    const worker = createFolder(t).run(command, { SETTINGS: JSON.stringify({ queues: [queue] }), DO_NOT_TRACK: '1' });
    assert.equal(await worker.exit(), 0, worker.output);
    assert.equal(worker.find('end').length, 1);
  });

  it('works under Jest, with and without a broker', async (t) => {
    const folder = createFolder(t, STACK);
    folder.write('package.json', '{}');
    folder.write(
      'jobs.test.js',
      `const { App } = require('queen-broker');
      const { capture } = require('queen-broker/testing');
      const app = new App();
      const double = app.task('double', { queue: '${await broker.queue()}', track: true }, ({ n }) => 2 * n);
      test('captured', async () => {
        const jobs = capture(app);
        expect(await (await double.enqueue({ n: 1 })).result()).toBe(2);
        jobs.restore();
      });
      test('real', async () => {
        const worker = app.start();
        expect(await (await double.enqueue({ n: 2 })).result()).toBe(4);
        await worker.stop();
      }, 60000);`,
    );
    // Jest would transform the library, because its link leads out of node_modules.
    const jest = folder.run(['node', `${STACK}/node_modules/jest/bin/jest.js`, '--transform={}', '--no-cache']);
    assert.equal(await jest.exit(), 0, jest.output);
    assert.match(jest.output, /2 passed/);
  });

  it('installs from a git URL', async (t) => {
    const [repository, folder, queue] = [createFolder(t), createFolder(t), await broker.queue()];
    const env = { ...process.env, QUEEN_URL: broker.url, npm_config_prefer_offline: 'true' };
    const shell = ({ path }, command) => promisify(exec)(command, { cwd: path, env });
    // A new repository also has the changes that are not committed.
    const filter = (path) => !['node_modules', 'dist'].includes(basename(path));
    for (const path of ['package.json', '.gitignore', 'clients/typescript']) {
      cpSync(`${ROOT}/${path}`, `${repository.path}/${path}`, { recursive: true, filter });
    }
    await shell(repository, 'git init && git add . && git -c user.name=a -c user.email=a@example.com commit -m all');
    folder.write('package.json', '{}');
    await shell(folder, `npm install --no-audit --no-fund --no-update-notifier git+file://${repository.path}`);

    const program = `import { App } from 'queen-broker';
      import { capture } from 'queen-broker/testing';
      export const app = new App();
      app.task('greet', { queue: '${queue}' }, () => console.log(typeof capture));`;
    for (const file of ['tasks.mts', 'tasks.cts']) folder.write(file, program);
    await shell(folder, 'tsc tasks.mts tasks.cts --module node16 --strict --skipLibCheck');
    for (const file of ['tasks.mjs', 'tasks.cjs']) {
      await broker.enqueue(queue, 'greet');
      assert.equal((await shell(folder, `node_modules/.bin/queen-broker worker ${file} --drain`)).stdout, 'function\n');
    }
  });

  it('has types for every kind of module, and rejects arguments that are not JSON', async (t) => {
    const folder = createFolder(t, STACK);
    for (const [file, options] of [
      // Only node10 reads the package's `typesVersions`.
      ['types.ts', '--module commonjs --moduleResolution node10 --ignoreDeprecations 6.0'],
      ['types.cts', '--module node16'],
      ['types.mts', '--module nodenext'],
    ]) {
      folder.write(file, readFileSync(`${STACK}/types.ts`));
      const tsc = folder.run(`tsc ${file} ${options} --target es2022 --strict --noEmit --skipLibCheck`.split(' '));
      assert.equal(await tsc.exit(), 0, tsc.output);
    }
  });
}
