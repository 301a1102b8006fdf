// SPDX-License-Identifier: Apache-2.0

// The form in which an account chooses its display name.

import { nameOf } from './find.js';
import { hex } from './keys.js';
import { join } from './seal.js';
import { call, get, number } from './send.js';

const encode = text => new TextEncoder().encode(text);

// showName offers the form, unless the operator has named the account.
export async function showName(form, { wallet, account }, attempt, tell) {
  const path = `/v1/accounts/${account}/name`, input = form.elements.chosen;
  form.hidden = true;
  if (!(await nameOf(account)).includes(`account ${account}`)) return;
  input.value = (await get(path)).name;
  form.hidden = false;
  form.onsubmit = e => {
    e.preventDefault();
    attempt(form.querySelector('button'), async () => {
      const [{ chain }, current] = await Promise.all([get('/v1/status'), get(path)]);
      const name = input.value.trim().replace(/\s+/g, ' '), revision = current.revision + 1;
      const signature = hex(await crypto.subtle.sign('Ed25519', wallet.sign,
        join(encode('edgebft/name/v1'), number(chain, 4), number(account, 8), number(revision, 4), encode(name))));
      await call('PUT', path, JSON.stringify({ name, revision, signature }), 'application/json');
      tell(`You appear as ${await nameOf(account)}.`, 'ok');
    });
  };
}
