// SPDX-License-Identifier: Apache-2.0

// The badge of a device: this browser itself checks its record, its owners since the maker, and its description.

import { hex, unhex } from './keys.js';
import { proven, trusted } from './proof.js';
import { join } from './seal.js';
import { get, number, Problem } from './send.js';

const digest = async (...parts) => hex(await crypto.subtle.digest('SHA-256', join(...parts)));
const devices = 3; // table of the ledger

// recordOf reads what is needed from the bytes of a device's record, whose order docs/reference/http-api.md describes.
function recordOf(bytes) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const part = (from, size) => hex(bytes.slice(from, from + size));
  const behind = 112 + 6 * view.getUint16(110); // the attributes
  return {
    maker: view.getBigUint64(50), owner: view.getBigUint64(58), description: part(66, 32), head: part(behind + 26, 32), hops: view.getUint32(behind + 58),
  };
}

// owners walks from the maker to the present owner. Each transfer is bound to the one before. A device keeps the chain id under which it was
// registered, also when the marketplace was restored from a backup and got another one.
async function owners(device, record) {
  const { chain, links } = await get(`/v1/devices/${device}/owners`);
  let head = await digest(new TextEncoder().encode('BFTMKT/link/v1'), number(chain, 4), unhex(device), number(record.maker, 8));
  let owner = record.maker;
  for (const l of links) {
    if (BigInt(l.from) !== owner) throw new Problem(`Account ${l.from} sold this device, and it belonged to account ${owner}.`);
    head = await digest(unhex(head), number(l.from, 8), number(l.to, 8), number(l.time, 8));
    owner = BigInt(l.to);
  }
  if (head !== record.head || owner !== record.owner || links.length !== record.hops) throw new Problem('An owner is missing between the maker and the current owner.');
  return links.length;
}

async function description(record) {
  const r = await fetch('/v1/things/' + record.description);
  if (!r.ok) throw new Problem('This portal does not have the description whose hash is in the record.');
  const bytes = new Uint8Array(await r.arrayBuffer());
  if (await digest(bytes) !== record.description) throw new Problem('The description was changed: its hash is not the one in the record.');
}

// verify checks a device. It returns one finding for each of the three things: what it is, whether it is right, and how that shows.
export async function verify(device) {
  const trust = await trusted();
  const findings = [];
  const check = async (what, act) => {
    try {
      findings.push({ what, good: true, how: await act() });
    } catch (e) {
      findings.push({ what, good: false, how: e.message });
    }
  };
  let record;
  await check('Record', async () => {
    const answer = await get(`/v1/devices/${device}?proof=1`);
    const p = await proven(answer.proof, devices, unhex(device), trust);
    record = recordOf(p.value);
    return `${p.signed} validators signed the ledger after ${BigInt(p.applied).toLocaleString('en')} operations, and this device's record is part of it.`;
  });
  if (record) {
    await check('Owners', async () => {
      const hops = await owners(device, record);
      return `From the maker, account ${record.maker}, to the owner, account ${record.owner}, there is no gap: ${hops === 1 ? 'one transfer' : hops + ' transfers'}.`;
    });
    await check('Description', async () => {
      await description(record);
      return `It is the one in the record: its SHA-256 begins with ${record.description.slice(0, 16)}.`;
    });
  }
  return { trust, findings, good: findings.every(f => f.good) };
}

export const fingerprint = text => text.slice(0, 32).replace(/.{4}(?=.)/g, '$& ');
export const day = date => date.toLocaleDateString('en-GB', { dateStyle: 'medium' });

// startBadge checks the device that the page is about, and says what came of it.
export async function startBadge(badge) {
  const say = text => { badge.querySelector('summary').textContent = text; };
  const list = rows => badge.querySelector('dl').replaceChildren(...rows.flat().map((text, i) => {
    const cell = document.createElement(i % 2 ? 'dd' : 'dt');
    cell.textContent = text;
    return cell;
  }));
  badge.hidden = false;
  try {
    const { trust, findings, good } = await verify(badge.dataset.device);
    list(findings.map(f => [`${f.what}: ${f.good ? 'right' : 'wrong'}`, f.how]));
    badge.querySelector('.trust').hidden = false;
    badge.querySelector('.fingerprint').textContent = fingerprint(trust.fingerprint ?? trust.genesis);
    badge.querySelector('.restored').hidden = !trust.fingerprint;
    badge.querySelector('time').textContent = day(trust.since);
    badge.className = good ? 'fine' : 'problem';
    say(good ? '✓ Verified by this browser' : `✗ Not verified: ${findings.find(f => !f.good).what.toLowerCase()}`);
  } catch (e) {
    list([['Why', e.message]]);
    badge.className = 'problem';
    badge.open = true;
    say('✗ Not verified');
  }
}

// startChecks has a button behind each device of a table check it. What came of it stays when the table is brought up to date.
export function startChecks(live) {
  const results = new Map();
  const mark = () => {
    for (const b of live.querySelectorAll('button.check')) {
      const text = results.get(b.dataset.device);
      if (text && b.textContent !== text) b.textContent = text;
    }
  };
  live.addEventListener('click', async e => {
    const b = e.target.closest('button.check');
    if (!b) return;
    const set = text => {
      results.set(b.dataset.device, text);
      mark();
    };
    set('checking …');
    set(await verify(b.dataset.device).then(v => v.good ? '✓ verified' : `✗ not verified: ${v.findings.find(f => !f.good).how}`, e => `✗ not verified: ${e.message}`));
  });
  new MutationObserver(mark).observe(live, { childList: true, subtree: true, characterData: true });
  document.documentElement.classList.add('checking');
}
