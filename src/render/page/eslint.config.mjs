// Run by tools/tidy. The build joins the modules into one script (see ../meson.build), so each import must fit on one
// line, and top-level names must be unique across all files.
import js from '@eslint/js';

const globals = ['AbortController', 'AbortSignal', 'FormData', 'Node', 'URLSearchParams', 'clearTimeout', 'confirm', 'document', 'fetch', 'location',
  'matchMedia', 'performance', 'sessionStorage', 'setTimeout', 'window'];
const markupSinks = ['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'setHTMLUnsafe', 'createContextualFragment'];

export default [js.configs.recommended, {
  languageOptions: {globals: Object.fromEntries(globals.map(name => [name, 'readonly']))},
  rules: {
    eqeqeq: ['error', 'always', {null: 'ignore'}],
    'max-len': ['error', 160],
    'no-restricted-properties': ['error', ...markupSinks.map(property => ({property, message: 'Use h(), so that user data stays text.'}))],
  },
}];
