// The checks of tsc and ESLint. Both spend most of their time on inferring the same types, so they share one program.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { it } from 'node:test';
import { ESLint } from 'eslint';

const ts = createRequire(import.meta.url)('typescript'); // an import would also scan its 9 MB for exports

const config = ts.parseJsonSourceFileConfigFileContent(
  ts.readJsonConfigFile('tsconfig.json', ts.sys.readFile),
  ts.sys,
  process.cwd(),
);
const host = ts.createCompilerHost(config.options);
const program = ts.createProgram({
  rootNames: config.fileNames,
  options: config.options,
  configFileParsingDiagnostics: ts.getConfigFileParsingDiagnostics(config),
  host,
});

it('has no type errors', () => {
  const diagnostics = ts.getPreEmitDiagnostics(program);
  assert.equal(diagnostics.length, 0, ts.formatDiagnostics(diagnostics, host));
});

it('has no errors or warnings from ESLint', async () => {
  const parserOptions = { projectService: false, programs: [program] };
  const eslint = new ESLint({ overrideConfig: { languageOptions: { parserOptions } } });
  const results = await eslint.lintFiles('src');
  const formatter = await eslint.loadFormatter();
  assert.equal(results.flatMap(({ messages }) => messages).length, 0, await formatter.format(results));
});
