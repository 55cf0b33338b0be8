// The rules of tools/lint, for every file. The console and the TypeScript library add those that need type information.
// Their configurations must repeat each rule of this one, because `tools/lint --skip-typed` leaves their sources to them.
import js from '@eslint/js';
import { defineConfig } from 'eslint/config';
import globals from 'globals';
import typescript from 'typescript-eslint';

export default defineConfig(
  js.configs.recommended,
  { languageOptions: { globals: globals.node }, rules: { eqeqeq: ['error', 'smart'], 'max-lines': ['error', 600] } },
  { files: ['**/*.mjs'], rules: { 'no-unused-vars': ['error', { ignoreUsingDeclarations: true }] } },
  { files: ['**/*.{ts,tsx,mts,cts}'], extends: [typescript.configs.recommended] },
  // These tests also contain functions that run in the page.
  { files: ['tests/console/**'], languageOptions: { globals: globals.browser } },
);
