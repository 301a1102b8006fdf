// SPDX-License-Identifier: Apache-2.0

// Keeps the keyboard focus when an action or a refresh disables, hides or removes the focused element. The focus then
// moves to the nearest container that is still shown, never to another button, which the next key press would trigger.
// It returns once the element is usable again, unless the user has moved on.

let path = []; // the element that the user focused, followed by its ancestors at that time
let restoring = false;

const usable = element => element.isConnected && !element.disabled && (element.checkVisibility?.() ?? true);

function restore() {
  if (!path.length) return;
  const target = path.map(e => e.isConnected ? e : document.getElementById(e.id)).find(e => e && usable(e));
  if (!target || target === document.activeElement) return;
  if (target.tabIndex < 0) target.tabIndex = -1;
  restoring = true;
  target.focus({ preventScroll: true });
  restoring = false;
}

export function keepFocus() {
  document.addEventListener('focusin', event => {
    if (!restoring) path = event.composedPath().filter(e => e instanceof window.Element);
  });
  // If the focus is still gone after restore has run, the user gave it up, for example by closing a phone's keyboard.
  document.addEventListener('focusout', ({ target }) => setTimeout(() => {
    if (document.activeElement === document.body && usable(target)) path = [];
  }));
  new MutationObserver(restore).observe(document.body,
    { subtree: true, childList: true, attributeFilter: ['class', 'disabled', 'hidden', 'open'] });
}
