// SPDX-License-Identifier: Apache-2.0

// Run ".ci/run javascript". The configuration imports nothing, so the repository needs no package.json.

const browserGlobals = `
  AbortController AbortSignal Blob CSSStyleSheet DOMParser DataTransfer Event EventSource File FormData
  MutationObserver Option Path2D ResizeObserver TextDecoder TextDecoderStream TextEncoder URL URLSearchParams
  addEventListener atob btoa clearInterval clearTimeout confirm console createImageBitmap crypto devicePixelRatio
  document fetch getComputedStyle history indexedDB location matchMedia navigator requestAnimationFrame scrollBy
  setInterval setTimeout window`;

const rules = `
  array-callback-return constructor-super no-async-promise-executor no-const-assign no-constant-binary-expression
  no-dupe-class-members no-dupe-else-if no-dupe-keys no-duplicate-imports no-empty no-eval no-fallthrough
  no-global-assign no-implied-eval no-import-assign no-loss-of-precision no-new-func no-redeclare no-self-assign
  no-self-compare no-throw-literal no-undef no-unreachable no-unsafe-finally no-unsafe-negation
  no-unsafe-optional-chaining no-unused-vars no-useless-escape no-var use-isnan valid-typeof`;

const each = (names, value) => Object.fromEntries(names.trim().split(/\s+/).map(name => [name, value]));

export default [
  { ignores: ['**/htmx/', '**/uplot/'] },
  {
    files: ['**/*.js'],
    languageOptions: { globals: each(browserGlobals, 'readonly') },
    rules: {
      ...each(rules, 'error'),
      eqeqeq: ['error', 'smart'],
      'prefer-const': ['error', { destructuring: 'all' }],
      'no-restricted-properties': ['error', ...['innerHTML', 'outerHTML', 'insertAdjacentHTML'].map(property => ({
        property, message: 'Text from users must stay text: use textContent.',
      }))],
    },
  },
];
