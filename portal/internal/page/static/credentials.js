// SPDX-License-Identifier: Apache-2.0

// MQTT passwords, derived as "edgebft portal buy" derives them.

import { base64url, hex, load, unbase64url, unhex } from './keys.js';
import { join, seal, unseal } from './seal.js';
import { get, number } from './send.js';

const ascii = text => new TextEncoder().encode(text);
const hkdf = async (key, salt, ...info) =>
  base64url(await crypto.subtle.deriveBits({ name: 'HKDF', hash: 'SHA-256', salt, info: join(...info) }, key, 256));

// isOwnBroker reports whether a device uses this portal's broker, which accepts account passwords.
export const isOwnBroker = (status, broker) => status.broker?.key === hex(broker.key);

// accountPassword is bound to the broker's address, so a seller gains nothing by naming another broker's key.
async function accountPassword({ wallet, account, status }, broker) {
  const peer = await crypto.subtle.importKey('raw', broker.key, 'X25519', false, []);
  const shared = await crypto.subtle.deriveBits({ name: 'X25519', public: peer }, wallet.opening.privateKey, 256);
  const key = await crypto.subtle.importKey('raw', shared, 'HKDF', false, ['deriveBits']);
  const address = isOwnBroker(status, broker) ? status.broker.address : broker.server;
  if (!ascii(address).length) return null; // that would be the unbound password
  return hkdf(key, new Uint8Array(), ascii('edgebft/account-password/v1'), number(status.chain, 4), number(account, 8),
    ascii(address));
}

// derivesPasswords reports whether a broker is known to accept account passwords.
const derivesPasswords = async (status, broker) =>
  isOwnBroker(status, broker) || Number((await get('/v1/params')).params.rules_version) >= 6;

// sealedPassword is the secret that a purchase seals to the broker. Earlier releases stored a random one per topic,
// which MQTT clients may still use.
const sealedPassword = async (me, broker, topic) =>
  (await load('bought'))?.[topic]?.password ?? accountPassword(me, broker);

// credential seals the password for a purchase. Where possible, an extension keeps the grant's credential instead,
// unless the account has replaced its key.
export async function credential(me, broker, topic) {
  const password = broker && await sealedPassword(me, broker, topic);
  if (!password) return new Uint8Array();
  const { items } = await get(`/v1/accounts/${me.account}/grants?limit=500`);
  const running = items.some(g => g.object === topic && g.sealed && BigInt(g.end) > BigInt(me.status.time));
  const rekeyed = /[^0]/.test((await get('/v1/accounts/' + me.account)).keys?.first ?? '');
  if (running && !rekeyed && await derivesPasswords(me.status, broker)) return new Uint8Array();
  const info = join(ascii('BFTMKT/cred/v1'), number(me.status.chain, 4), unhex(topic), number(me.account, 8));
  return seal(broker.key, info, unbase64url(password));
}

// passwordOf prefers a key that was won, then the account password, then the sealed password. It may return null.
export async function passwordOf(me, broker, grant) {
  const derives = broker && await derivesPasswords(me.status, broker);
  if (!grant.purchase) {
    const info = join(ascii('BFTMKT/key/v1'), unhex(grant.ref));
    const won = await unseal(me.wallet.opening, info, unbase64url(grant.sealed ?? '')).catch(() => null);
    if (won && (!derives || hex(await crypto.subtle.digest('SHA-256', won)) === grant.keyHash)) return base64url(won);
  }
  if (derives) return accountPassword(me, broker);
  return broker && grant.purchase ? sealedPassword(me, broker, grant.object) : null;
}
