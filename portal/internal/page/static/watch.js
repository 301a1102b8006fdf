// SPDX-License-Identifier: Apache-2.0

// Live readings in the page, for the account whose key this browser has.

import { accountOf } from './find.js';
import { base64url } from './keys.js';
import { join } from './seal.js';
import { get, number } from './send.js';

const ascii = text => new TextEncoder().encode(text);

// token lets this page read for an hour what the account has access to. It is of no use at another address.
async function token(wallet) {
  const [status, account] = await Promise.all([get('/v1/status'), accountOf(wallet.publicKey)]);
  const end = BigInt(status.time) + BigInt(status.behind ?? 0) + 3_500_000n; // the clock goes on meanwhile
  const body = join(number(account.account, 8), number(end, 8));
  const origin = ascii(location.origin);
  const message = join(ascii('edgebft/session/v1'), number(status.chain, 4), number(origin.length, 2), origin, body);
  return base64url(join(body, new Uint8Array(await crypto.subtle.sign('Ed25519', wallet.sign, message))));
}

let stream;

// unwatch ends what watch began. One stream at a time is enough, and browsers have few.
export const unwatch = () => stream?.close();

// watch shows each reading of a topic in an element.
export async function watch(wallet, topic, element) {
  unwatch();
  const here = stream = new EventSource(`/v1/topics/${topic}/live?token=${await token(wallet)}`);
  element.textContent = 'waiting for a reading …';
  here.onmessage = e => { element.textContent = e.data; };
  here.addEventListener('ended', () => {
    here.close();
    element.textContent = 'Your access has expired.';
  });
  here.onerror = () => {
    if (here.readyState === EventSource.CLOSED) element.textContent = 'This portal cannot stream the readings: use the password in an MQTT client.';
  };
}
