// SPDX-License-Identifier: Apache-2.0

// The terms that a payer checks before signing.

import { fairRules, get, Problem } from './send.js';

export const hour = 3_600_000n;
export const max = (...values) => values.map(BigInt).reduce((a, b) => a > b ? a : b);

// holdCost is the deposit for occupying something for a time in ms.
export const holdCost = (params, ms) => fairRules(params) ? (ms + hour - 1n) / hour * BigInt(params.hold_price) : 0n;

// moment formats a time of the ledger in the browser's time zone.
export function moment(status, ms) {
  const date = new Date(Date.parse(status.origin ?? 0) + Number(ms));
  if (Number.isNaN(date.getTime())) return 'the end of the ledger';
  return date.toLocaleString('en-GB', {
    day: 'numeric', month: 'short', year: 'numeric', hour: '2-digit', minute: '2-digit', timeZoneName: 'short',
  });
}

// confirmWarnings asks the user to accept the warnings that a part of the page shows about a device.
export function confirmWarnings(title, part) {
  const text = [...part.querySelectorAll('.warning')].map(w => w.textContent).join('; ');
  if (text && !confirm(`${title}: ${text}. Access is not refunded. Continue?`)) {
    throw new Problem(`Nothing was paid: ${text}.`);
  }
}

// lastingGrants returns the grants that survive the sale of a device.
export async function lastingGrants(device, seller, params) {
  const grants = [];
  for (let after = ''; ;) {
    const { items, next } = await get(`/v1/devices/${device}/grants?limit=500${after}`);
    grants.push(...items.filter(g => g.account !== seller || !fairRules(params)));
    if (!next) return grants;
    after = '&after=' + encodeURIComponent(next);
  }
}
