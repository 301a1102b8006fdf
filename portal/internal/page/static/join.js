// SPDX-License-Identifier: Apache-2.0

// How newcomers get an account: a registrar makes a draft, which their key signs, too. An invitation has a registrar's program do that
// at once. Its secret stays here: what is sent proves to know it, and is of no use to anybody with another key.

import { accountOf } from './find.js';
import { base64url, unbase64url, unhex } from './keys.js';
import { join } from './seal.js';
import { ask, get, number, Problem, signDraft } from './send.js';

const openSize = 28; // bytes before the secret of an invitation

// invitationIn returns the code in a link or text, or null.
export function invitationIn(text) {
  const [, code] = text.match(/(?:^|invitation=)\s*([A-Za-z0-9_-]{59})\s*$/) ?? [];
  return code ?? null;
}

async function show(code, chain, key) {
  const bytes = unbase64url(code);
  const secret = await crypto.subtle.importKey('raw', bytes.slice(openSize), { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
  const proof = await crypto.subtle.sign('HMAC', secret, join(new TextEncoder().encode('BFTMKT/newcomer/v1'), number(chain, 4), unhex(key)));
  return base64url(join(bytes.slice(0, openSize), new Uint8Array(proof)));
}

// enter signs the draft with which a registrar opens an account for this key. It returns whether the account is open.
export async function enter(wallet, id, tell) {
  const draft = await get('/v1/drafts/' + id);
  const p = draft.payload;
  if (draft.type !== 'accountOpen' || p.key !== wallet.publicKey || p.roles.length) throw new Problem('This draft does not open an account for your key.');
  return signDraft(wallet, id, 'newKey-0', draft, tell);
}

const pause = ms => new Promise(done => setTimeout(done, ms));

// Somebody else took the draft's place, or it came too late: the registrar makes another one.
const again = [106, 107, 108];

// accept has an account opened, and returns when the tokens are there that the invitation promises.
export async function accept(wallet, code, tell) {
  const { chain } = await get('/v1/status');
  const invitation = await show(code, chain, wallet.publicKey);
  tell('Opening your account …');
  while (!await accountOf(wallet.publicKey)) {
    const answer = await ask('/v1/enrolments', { key: wallet.publicKey, invitation });
    if (answer.waiting) {
      tell('No registrar is online. Leave this page open: it retries automatically.');
      await pause(1000);
      continue;
    }
    await enter(wallet, answer.draft, tell).catch(e => {
      if (!again.includes(e.code)) throw e;
    });
  }
  const promised = new DataView(unbase64url(code).buffer).getBigUint64(openSize - 8);
  for (let i = 0; BigInt((await accountOf(wallet.publicKey)).balance) < promised; i++) {
    if (i === 100) return 'Welcome: your account is open. Its tokens are still on their way.';
    await pause(100);
  }
  return 'Welcome: your account is open.';
}
