// SPDX-License-Identifier: Apache-2.0

// What the pages look up: accounts, and where the data of a device are.

import { hex, load, unbase64url } from './keys.js';
import { get, Problem } from './send.js';

// accountOf returns the account of a key, or null if it has none yet.
export async function accountOf(key) {
  try {
    return await get('/v1/accounts?key=' + key);
  } catch (e) {
    if (e.status === 404) return null;
    throw e;
  }
}

// own returns the key of this browser and its account, or null unless it has both.
export async function own() {
  const wallet = await load('key');
  const account = wallet && await accountOf(wallet.publicKey);
  return account ? { wallet, account: account.account } : null;
}

export const tokens = n => `${BigInt(n).toLocaleString('en')} ${BigInt(n) === 1n ? 'token' : 'tokens'}`;

// thingOf returns the description of a device once its hash is right, or null if the portal has none.
export async function thingOf(device) {
  const record = await get('/v1/devices/' + device);
  const r = await fetch('/v1/things/' + record.tdHash);
  if (r.status === 429) throw Object.assign(new Problem((await r.json()).detail), { status: r.status });
  if (!r.ok) return null;
  const bytes = await r.arrayBuffer();
  if (hex(await crypto.subtle.digest('SHA-256', bytes)) !== record.tdHash) throw new Problem('The description of this device does not match its hash in the ledger. Nothing was bought.');
  return JSON.parse(new TextDecoder().decode(bytes));
}

// titleOf is what a device calls itself.
export const titleOf = async device => (await thingOf(device))?.title ?? 'Device ' + device.slice(0, 8);

// brokerOf says where the live data of a device are, and to whom passwords are sealed.
export const brokerOf = async device => brokerIn(await thingOf(device));

export function brokerIn(thing) {
  if (!thing) return null;
  const key = Object.values(thing.securityDefinitions ?? {}).map(d => d['edge:brokerKey']).find(k => k);
  const form = Object.values(thing.properties ?? {}).flatMap(p => p.forms ?? []).find(f => f['mqv:filter']?.endsWith('/sensor/live'));
  return key && form ? { key: unbase64url(key), server: form.href, topic: form['mqv:filter'] } : null;
}

// summaryOf returns the name and balance for {key} or {account}, or null if there is no such account.
export const summaryOf = query => get('/account.json?' + new URLSearchParams(query));

// nameOf returns the display name of an account.
export const nameOf = async account => (await summaryOf({ account }).catch(() => null))?.name ?? `account ${account}`;
