// main.mjs [SUITE...]: runs the suites in one process, so that they share a broker. The default is all but `example`
// and `stack`.
import { readdirSync } from 'node:fs';
import { after, describe } from 'node:test';
import { broker, PARALLEL } from './support.mjs';

const OTHERS = ['application', 'example', 'main', 'stack', 'support', 'traced-application'];
const modules = readdirSync(new URL('.', import.meta.url)).flatMap((file) => /^(.+)\.mjs$/.exec(file)?.[1] ?? []);
const names = process.argv.length > 2 ? process.argv.slice(2) : modules.filter((name) => !OTHERS.includes(name));
const suites = await Promise.all(names.map((name) => import(`./${name}.mjs`)));

describe('queen-broker for Node.js', () => {
  after(() => broker.stop());
  names.forEach((name, index) => describe(name, PARALLEL, suites[index].default));
});
