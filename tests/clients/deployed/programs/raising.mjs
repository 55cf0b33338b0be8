// raising.mjs MODE: a program that cleans up at a signal, and then raises that signal again.
import { kill } from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { app } from './held.mjs';

const SIGNALS = ['SIGTERM', 'SIGINT'];
const mode = process.argv[2];
const socket = setInterval(() => undefined, 1000); // stands for a connection that stays open
const work = () => app.work({ graceMs: 600_000 });

if (mode === 'awaits') {
  const done = work();
  process.once('SIGTERM', () => done.then(() => kill(process.pid, 'SIGTERM')));
} else if (mode === 'hurries') {
  // As NestJS does, if no module awaits the worker.
  const cleanUp = (signal) => {
    process.off(signal, cleanUp);
    process.kill(process.pid, signal);
  };
  for (const signal of SIGNALS) process.on(signal, cleanUp);
  await Promise.all([work(), work()]);
} else if (mode === 'defers') {
  // As signal-exit does, this acts only if no other listener is left.
  const last = (signal) => {
    if (process.listenerCount(signal) > 1) return;
    console.log('last listener');
    process.off(signal, last);
    process.kill(process.pid, signal);
  };
  process.on('SIGTERM', last);
  await work();
  process.kill(process.pid);
} else if (mode === 'signals-group') {
  await work();
  process.kill(0, 'SIGTERM');
} else if (['lingers', 'forwards', 'recycles'].includes(mode)) {
  const original = process.kill;
  // As a program does that has children. Its own process is in the group too.
  if (mode === 'forwards') process.once('SIGTERM', () => process.kill(0, 'SIGTERM'));
  if (mode === 'lingers') process.once('SIGTERM', () => undefined);
  // As jobs do that stop their worker after a number of runs.
  process.once('SIGUSR2', async () => {
    process.kill(process.pid, 'SIGTERM');
    while (process.kill === original) await sleep(20);
    process.kill(process.pid, 'SIGTERM');
    console.log('asked twice');
  });
  await work();
  while (process.listenerCount('SIGTERM') > 0) await sleep(20);
  if (process.kill === original) clearInterval(socket);
}
