// The labels of a chart's value axis. They are drawn on a canvas, where a browser test cannot read them.
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { buildSync } from 'esbuild';

const stdin = { contents: "export * from './axis'; export * from './format';", resolveDir: 'src/lib' };
const [bundle] = buildSync({ stdin, bundle: true, write: false, format: 'esm' }).outputFiles;
const { axisTicks, ...formats } = await import(`data:text/javascript,${encodeURIComponent(bundle.text)}`);

it('writes a long duration in two whole units', () => {
  const values = [2.5, 59.7, 398, 3599.6, 5430, 90_000];
  assert.deepEqual(values.map(formats.seconds), ['2.5 s', '1 min', '6 min 38 s', '1 h', '1 h 30 min', '1 d 1 h']);
});

for (const [name, max, labels] of [
  ['seconds', 0.068, '0 s, 20 ms, 40 ms, 60 ms, 80 ms'],
  ['seconds', 400, '0 s, 2 min, 4 min, 6 min, 8 min'],
  ['duration', 10_000_000, '0 s, 1 h, 2 h, 3 h'],
  ['mebibytes', 1500, '0 B, 512 MiB, 1 GiB, 1.5 GiB'],
  ['percent', 100, '0%, 50%, 100%'],
  ['perSecond', 0.3, '0/s, 0.1/s, 0.2/s, 0.3/s'],
  ['compactCount', 1, '0, 1'],
]) {
  it(`has round labels for ${name} up to ${max}`, () => {
    assert.equal(axisTicks(formats[name], max).map(formats[name]).join(', '), labels);
  });
}
