// SPDX-License-Identifier: Apache-2.0

// Payments to other ledgers of a federation.

import { tokens } from './find.js';
import { get, Problem } from './send.js';

// remoteTransfer checks a payment before it is signed, because a rejected or returned one costs its fee.
export async function remoteTransfer(x, go, status, account) {
  const chain = Number(x.chain), amount = BigInt(Number(x.amount)); // a number field also accepts "1e3"
  const [destination, { balance }, { params }] = await Promise.all([
    get('/v1/federation/destinations/' + chain), get('/v1/accounts/' + account), get('/v1/params')]);
  const cost = amount + BigInt(params.minimum_fee);
  if (destination.state === 'refused') throw new Problem(`Nothing was paid: ${destination.detail}.`);
  if (cost > BigInt(balance)) {
    throw new Problem(`Nothing was paid: this costs ${tokens(cost)}, and you have ${tokens(balance)}.`);
  }
  const key = x.key.toLowerCase();
  const recipient = await get('/federation/recipient?' + new URLSearchParams({ chain, key }));
  await go({ chain, amount, key });
  const sent = `You have sent ${tokens(amount)} to ${recipient}.`;
  if (destination.state === 'open') return sent;
  return `${sent} The payment stays pending until it reaches the hub, which returns it if that site is unknown.`;
}
