// Builds the ES modules in dist, and their CommonJS form in dist/cjs. npm runs this when it packs or installs the folder.
import { execFileSync, execSync } from 'node:child_process';
import { chmodSync, cpSync, existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';

process.chdir(import.meta.dirname);

// npm does not install the development dependencies of a folder that another package depends on.
if (!existsSync('node_modules/typescript') || !existsSync('node_modules/esbuild')) {
  const flags = '--include=dev --ignore-scripts --no-audit --no-fund --no-global --no-dry-run --prefix .';
  execSync(`npm ci ${flags}`, { stdio: ['ignore', 2, 2] });
}
const { build } = await import('esbuild');
const options = { platform: 'node', format: 'cjs', target: 'node26' };

rmSync('dist', { recursive: true, force: true });
execFileSync(process.execPath, ['node_modules/typescript/bin/tsc'], { stdio: 'inherit' });
chmodSync('dist/cli.js', 0o755);

// The thread's program is a string in the library, so an application's bundler has no separate file to lose.
const thread = await build({ ...options, entryPoints: ['dist/worker/keeper-thread.js'], bundle: true, write: false });
writeFileSync('dist/worker/keeper/source.js', `export const SOURCE = ${JSON.stringify(thread.outputFiles[0].text)};\n`);

const files = readdirSync('dist', { recursive: true }).filter((file) => !file.startsWith('cli.'));
const entryPoints = files.filter((file) => file.endsWith('.js')).map((file) => `dist/${file}`);
await build({ ...options, entryPoints, outbase: 'dist', outdir: 'dist/cjs' });
for (const file of files.filter((file) => file.endsWith('.d.ts'))) cpSync(`dist/${file}`, `dist/cjs/${file}`);
writeFileSync('dist/cjs/package.json', '{ "type": "commonjs" }\n');
