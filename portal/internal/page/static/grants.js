// SPDX-License-Identifier: Apache-2.0

// An account's access, as the ledger records it.

import { hex, unhex } from './keys.js';
import { join } from './seal.js';
import { get, number, Problem } from './send.js';
import { max, moment } from './terms.js';

const ascii = text => new TextEncoder().encode(text);
const sha256 = async bytes => new Uint8Array(await crypto.subtle.digest('SHA-256', bytes));

// topicID returns the ledger's ID of a device's topic.
export const topicID = async (status, device, name = 'sensor/live') => hex(await sha256(
  join(ascii('BFTMKT/topic/v1'), number(status.chain, 4), unhex(device), await sha256(ascii(name))))).slice(0, 32);

// grantsOf returns running and expired grants.
export async function grantsOf(account) {
  const grants = [];
  for (let after = ''; ;) {
    const { items, next } = await get(`/v1/accounts/${account}/grants?limit=500${after}`);
    grants.push(...items);
    if (!next) return grants;
    after = '&after=' + encodeURIComponent(next);
  }
}

// checkOverlap refuses ms of access to a topic, or without one to the device at auction, if they add no time: time
// bought and time won run concurrently. It returns a note about a partial overlap, or ''.
export async function checkOverlap(account, device, ms, topic) {
  const [status, grants] = await Promise.all([get('/v1/status'), grantsOf(account)]);
  const end = object => BigInt(grants.find(g => g.object === object)?.end ?? 0);
  const covered = end(topic ? device : await topicID(status, device));
  const overlap = covered - max(end(topic ?? device), status.time);
  if (overlap <= 0n) return '';
  const text = `Your access until ${moment(status, covered)} already covers`;
  if (overlap >= ms) throw new Problem(`${text} this time. Nothing was paid: buy again when it ends.`);
  return `${text} part of this time.`;
}
