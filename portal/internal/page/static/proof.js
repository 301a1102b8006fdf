// SPDX-License-Identifier: Apache-2.0

// What this browser believes without trusting the portal: records that enough validators signed. Their keys stand in the file that the
// marketplace began with. Its fingerprint is remembered at the first visit; people can compare it with each other. Where the
// validators have changed since, those before have signed who came after them.

import { hex, load, save, unhex } from './keys.js';
import { join } from './seal.js';
import { get, number, Problem } from './send.js';

const ascii = text => new TextEncoder().encode(text);
const sha = async (...parts) => new Uint8Array(await crypto.subtle.digest('SHA-256', join(...parts)));
const equal = (a, b) => hex(a) === hex(b);
const none = '0'.repeat(64);

// trusted returns the fingerprint, the validators' keys, how many may be faulty, and since when this browser knows them.
export async function trusted() {
  const now = await get('/v1/status');
  const known = await load('trusted');
  if (known) {
    if (known.genesis !== now.genesis || known.cluster !== now.cluster) {
      throw new Problem('This address now serves a different marketplace. “My account” shows the one that this browser trusts.');
    }
    return known;
  }
  const r = await fetch('/v1/genesis');
  if (!r.ok) throw new Problem('This portal did not provide the genesis file.');
  const file = await r.arrayBuffer();
  if (hex(await sha(new Uint8Array(file))) !== now.genesis) throw new Problem('The genesis file from this portal does not match its fingerprint.');
  const text = new TextDecoder().decode(file);
  // The format omits the key if f is 0. A key in a layout that is not understood here gives NaN, never 0.
  const stated = /(^|[\s{,])["']?f["']?\s*:/.test(text) ? Number(text.match(/^f: +(\d+)\s*(?:#.*)?$/m)?.[1]) : 0;
  const fresh = {
    genesis: now.genesis, cluster: now.cluster, since: new Date(), faults: stated,
    keys: [...text.matchAll(/^ +(?:- )?verify: "?([0-9a-f]{64})"?$/gm)].map(m => m[1]),
  };
  const { founders } = await get(`/v1/epochs?from=${Number.MAX_SAFE_INTEGER}`);
  if (founders.faults !== fresh.faults || founders.keys.join() !== fresh.keys.join()) { // restored from a backup: the fingerprint covers its keys
    const { faults, keys } = founders;
    if (!Number.isInteger(faults) || faults < 0 || !keys.every(key => typeof key === 'string' && /^[0-9a-f]{64}$/.test(key))) throw new Problem('The keys of the validators cannot be read.');
    Object.assign(fresh, { faults, keys });
    fresh.fingerprint = hex(await sha(unhex(fresh.genesis), number(fresh.faults, 4), ...fresh.keys.map(unhex)));
  }
  // XPaxos has the fewest validators, 2f+1. Under every protocol, f+1 signatures include a correct one.
  if (fresh.keys.length <= 2 * fresh.faults) throw new Problem('The keys of the validators cannot be read.');
  if (fresh.faults === 0 && stated !== 0) {
    throw new Problem('This portal reports that one signature suffices, which contradicts the genesis file.');
  }
  await save('trusted', fresh);
  return fresh;
}

// unpack reads MessagePack, as far as the records of epochs need it. Numbers with a sign are read without.
function unpack(bytes) {
  let at = 0;
  const take = size => bytes.subarray(at, at += size);
  const size = n => take(n).reduce((sum, b) => sum * 256 + b, 0);
  const value = () => {
    const first = size(1);
    if (first < 0x80 || first >= 0xe0) return first;
    if (first >= 0xcc && first <= 0xd3) return size(1 << first % 4);
    if (first < 0xa0 || first >= 0xdc) return Array.from({ length: first < 0xa0 ? first % 16 : size(2 << first % 2) }, value);
    return take(first < 0xc0 ? first % 32 : size(1 << first - (first < 0xd9 ? 0xc4 : 0xd9)));
  };
  return value();
}

// count returns how many validators signed a digest. who finds a validator by what a signature calls it.
async function count(signatures, who, cluster, type, digest, path) {
  const good = new Set();
  for (const s of signatures) {
    const v = who(Number(s.validator));
    if (!v) continue;
    const key = await crypto.subtle.importKey('raw', unhex(v.key), 'Ed25519', false, ['verify']);
    const message = join(ascii('edgebft/1s\x02'), number(cluster, 8), number(type, 2), number(v.id, 4), number(0xffffffff, 4), digest, number(path.length, 4), ascii(path));
    if (await crypto.subtle.verify('Ed25519', key, unhex(s.signature), message)) good.add(v.id);
  }
  return good.size;
}

// validators returns those of an epoch. This browser remembers the last ones that it has seen, and believes earlier ones no more.
async function validators(epoch, trust) {
  let now = trust.present ?? { epoch: 0, faults: trust.faults, members: trust.keys.map((key, id) => ({ id, key })) };
  while (now.epoch < epoch) {
    const { links } = await get(`/v1/epochs?from=${now.epoch}`);
    if (!links.length) throw new Problem('This portal does not show how the validators have changed.');
    for (const l of links.slice(0, epoch - now.epoch)) {
      const record = unhex(l.record);
      const digest = await sha(ascii('edgebft/epoch/handover/v1'), number(now.epoch, 8), number(l.applied, 8), unhex(l.state), await sha(ascii('edgebft/epoch/record/v1'), record));
      if (await count(l.signatures, id => now.members.find(m => m.id === id), trust.cluster, 0x0904, digest, 'members') <= now.faults) {
        throw new Problem('The validators did not sign the validator change that this portal reports.');
      }
      const fields = unpack(record);
      now = { epoch: now.epoch + 1, faults: fields[2], members: fields[6].map(m => ({ id: m[0], key: hex(m[3]) })) };
    }
    trust.present = now;
    await save('trusted', trust);
  }
  if (now.epoch !== epoch) throw new Problem('This is signed by former validators: the portal is behind. Try again in a moment.');
  return now;
}

// signers counts the validators of its epoch who signed a certificate.
async function signers(c, members, cluster) {
  const plain = c.epoch === '0' && c.state === none;
  const digest = plain
    ? await sha(ascii('edgebft/certificate/v1'), number(c.applied, 8), unhex(c.block), unhex(c.root))
    : await sha(ascii('edgebft/certificate/v2'), number(c.epoch, 8), number(c.applied, 8), unhex(c.block), unhex(c.root), unhex(c.state));
  return count(c.signatures, place => members[place], cluster, 0x0104, digest, c.epoch === '0' ? '' : `e${c.epoch}`);
}

// proven returns the bytes of the record with a key in a table, and what was proven about them. It throws if anything is wrong.
export async function proven(proof, table, key, trust) {
  if (!proof?.value) throw new Problem('The portal gave no proof.');
  const path = await sha(Uint8Array.of(table), key);
  const value = unhex(proof.value);
  let node = await sha(Uint8Array.of(0), path, await sha(value));
  for (let depth = proof.siblings.length - 1; depth >= 0; depth--) {
    const sibling = unhex(proof.siblings[depth]);
    const right = path[depth >> 3] >> (7 - depth % 8) & 1;
    node = right ? await sha(Uint8Array.of(1), sibling, node) : await sha(Uint8Array.of(1), node, sibling);
  }
  const c = proof.certificate;
  if (!equal(await sha(Uint8Array.of(2), number(proof.leaves, 8), node), unhex(c.root))) throw new Problem('The record is not part of the state that the validators signed.');
  const { members, faults } = await validators(Number(c.epoch), trust);
  const signed = await signers(c, members, trust.cluster);
  if (signed <= faults) throw new Problem(`Only ${signed} of the validators signed this; the minimum is ${faults + 1}.`);
  return { value, signed, applied: c.applied };
}
