// SPDX-License-Identifier: Apache-2.0

// The page's message box: the answer to the user's last action, followed by one line for each background task. Neither
// kind of message replaces the other. A kind is 'ok', 'warn', 'error' or absent.

const box = document.getElementById('told');
const reports = new Map();
let answer = '';

const render = () => box?.replaceChildren(...answer ? [answer] : [], ...reports.values());

// tell answers an action of the user.
export function tell(text, kind = '') {
  answer = text;
  if (box) box.className = `notice ${kind}`;
  render();
}

// report sets the line of a background task, or removes it if the text is empty.
export function report(task, text, kind = '') {
  if (text === (reports.get(task)?.textContent ?? '')) return;
  const line = Object.assign(document.createElement('span'), { textContent: text, className: kind });
  if (text) reports.set(task, line);
  else reports.delete(task);
  render();
}

export function clearReports() {
  for (const task of reports.keys()) report(task, '');
}
