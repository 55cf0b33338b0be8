import js from '@eslint/js';
import { defineConfig } from 'eslint/config';
import hooks from 'eslint-plugin-react-hooks';
import globals from 'globals';
import typescript from 'typescript-eslint';

export default defineConfig(
  js.configs.recommended,
  { rules: { eqeqeq: ['error', 'smart'], 'max-lines': ['error', 600] } },
  { files: ['**/*.mjs'], languageOptions: { globals: globals.node } },
  // The tests also contain functions that run in the page.
  { files: ['tests/**'], languageOptions: { globals: globals.browser } },
  {
    files: ['src/**/*.{ts,tsx}'],
    extends: [typescript.configs.recommendedTypeChecked, hooks.configs['recommended-latest']],
    languageOptions: { parserOptions: { projectService: true } },
    rules: {
      'no-restricted-syntax': [
        'error',
        {
          selector: '[name=/^(dangerouslySetInner|inner|outer|insertAdjacent)HTML$/]',
          message: 'Render data as text.',
        },
      ],
    },
  },
);
