// SPDX-License-Identifier: Apache-2.0

// The frame of every page: local times, the keyboard focus, and the account's name and balance in the header.

import { summaryOf, tokens } from './find.js';
import { keepFocus } from './focus.js';
import { load } from './keys.js';
import { startTimes } from './times.js';

const refreshMS = 5000;
let latest = 0;

async function showAccount() {
  const request = ++latest;
  const wallet = await load('key');
  const account = wallet && await summaryOf({ key: wallet.publicKey });
  if (request !== latest) return;
  const [name, balance] = document.getElementById('header-account').children;
  name.textContent = account?.name.replace(/ \(account \d+\)$/, '') ?? 'My account';
  balance.textContent = account ? tokens(account.balance) : '';
  document.documentElement.classList.toggle('signed-in', !!account);
  document.getElementById('header-sites')?.setAttribute('href', account?.payments ?? '/federation');
}

// While the portal is unreachable, the header keeps the last balance.
const refresh = () => showAccount().catch(() => {});

document.getElementById('sort')?.addEventListener('change', ({ target: { form } }) => {
  form.action = '/#sort'; // keeps the focus
  form.requestSubmit();
});
keepFocus();
startTimes();
refresh();
setInterval(() => document.hidden || refresh(), refreshMS);
// Every action of the user ends with a message.
const told = document.getElementById('told');
if (told) new MutationObserver(refresh).observe(told, { childList: true });
