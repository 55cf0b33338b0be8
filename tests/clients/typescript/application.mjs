// The application of the tests that need a process of their own. A gate is open when a file of its name exists.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { App } from 'queen-broker';
import { emit } from '../emit.mjs'; // the build copies it from ../drivers

const { queues, failStart, childGate, exitGate, ...options } = JSON.parse(process.env.SETTINGS);
const cell = new Int32Array(new SharedArrayBuffer(4));
const kept = [];

const handlers = {
  quick() {},
  paced: ({ gate }) => existsSync(gate) || sleep(10),
  block({ gate }) {
    while (!existsSync(gate)) Atomics.wait(cell, 0, 0, 20);
  },
  async wait({ gate, deaf }, { signal }) {
    try {
      while (!existsSync(gate)) await sleep(20, undefined, deaf ? {} : { signal });
    } finally {
      await sleep(100);
      emit('finally', { reason: signal.reason?.interruption });
    }
  },
  shell: () => execFileSync('sh', ['-c', 'echo shell $$; exec sleep 600'], { stdio: 'inherit' }),
  open: ({ path }) => open(path),
  crash: () => process.exit(70),
  allocate() {
    for (let n = 0; n < 30; n++) kept.push(Buffer.alloc(10 * 2 ** 20, 1));
    handlers.block({ gate: 'never' });
  },
};

if (childGate && process.send) {
  emit('loading');
  handlers.block({ gate: childGate });
}

if (exitGate) process.on('exit', () => handlers.block({ gate: exitGate }));

export const app = new App({ logger: console });
app.onStart(() => {
  if (failStart) throw new Error('no database');
  emit('onStart');
});
app.onStop(() => emit('onStop'));
for (const queue of queues) {
  for (const [task, handle] of Object.entries(handlers)) {
    app.task(task, { queue, ...options }, async (args, job) => {
      emit('start', { task, queue, n: args.n, attempt: job.attempt });
      const running = handle(args, job);
      if (running) await running;
      emit('end', { task, queue, n: args.n });
    });
  }
}
