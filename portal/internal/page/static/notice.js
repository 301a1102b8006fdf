// SPDX-License-Identifier: Apache-2.0

// The button with which a service's client, provider or voter ends its part. Each refresh of the page lists who can.

import { own } from './find.js';
import { send } from './send.js';

const actions = {
  client: {
    label: 'End the service', type: 'serviceNotice', role: 'You are the client.',
    effect: 'the service ends with the running epoch, which is verified and paid. The unspent budget is refunded.',
  },
  active: {
    label: 'Give notice', type: 'serviceNotice', role: 'You are the provider.',
    effect: 'your offer ends with the running epoch. Keep delivering until then, or you will be slashed.',
  },
  candidate: {
    label: 'Withdraw the offer', type: 'serviceNotice', role: 'Your offer is standing by.',
    effect: 'your offer ends, unless it was selected meanwhile: then you serve that epoch.',
  },
  voter: {
    label: 'Leave the panel', type: 'voterLeave', role: 'You are a voter.',
    effect: 'your seat ends. Epochs that are already due still need your vote.',
  },
};

export async function startNotice(attempt, tell) {
  const me = await own();
  if (!me) return;
  const page = document.getElementById('service'), section = document.getElementById('notice');
  const [text, button] = section.children;
  let action;
  const update = () => {
    const roles = document.getElementById('live').dataset.roles.split(' ');
    action = actions[roles.find(r => r.endsWith(':' + me.account))?.split(':')[0]];
    section.hidden = !action;
    if (!action) return;
    text.textContent = `${action.role} If you give notice, ${action.effect}`;
    button.textContent = action.label;
  };
  new MutationObserver(update).observe(page, { subtree: true, attributeFilter: ['data-roles'] });
  update();
  button.addEventListener('click', () => attempt(button, async () => {
    const { label, type, effect } = action;
    if (!confirm(`${label}? Then ${effect}`)) return;
    await send(me.wallet, type, { service: page.dataset.service }, tell);
    section.hidden = true;
    tell(`You gave notice: ${effect}`, 'ok');
  }));
}
