// SPDX-License-Identifier: Apache-2.0

// CSV that a spreadsheet does not evaluate, by the rules of the Go package safecsv.

const formula = /^(['"]|[^!-\uffff])*[=+@-]/; // after quotes, spaces and control characters
const number = /^ *[+-]((\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?|Inf)? *$/;

function cell(text) {
  const safe = text.replace(/[^;\t\r\n]+/g, s => formula.test(s) && !number.test(s) ? `'${s}` : s);
  return /[,"\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

export const csvLine = cells => cells.map(cell).join(',') + '\n';

export function saveCSV(name, lines) {
  const href = URL.createObjectURL(new Blob(lines, { type: 'text/csv' }));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
