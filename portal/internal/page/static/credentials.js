// SPDX-License-Identifier: Apache-2.0

// MQTT passwords, derived as "edgebft portal buy" derives them.

import { base64url, hex, load, unbase64url, unhex } from './keys.js';
import { join, unseal } from './seal.js';
import { number } from './send.js';

const ascii = text => new TextEncoder().encode(text);
const hkdf = async (key, salt, ...info) =>
  base64url(await crypto.subtle.deriveBits({ name: 'HKDF', hash: 'SHA-256', salt, info: join(...info) }, key, 256));

// isOwnBroker reports whether a device uses this portal's broker, which accepts account passwords.
export const isOwnBroker = (status, broker) => status.broker?.key === hex(broker.key);

async function accountPassword({ wallet, account, status }, broker) {
  const peer = await crypto.subtle.importKey('raw', broker.key, 'X25519', false, []);
  const shared = await crypto.subtle.deriveBits({ name: 'X25519', public: peer }, wallet.opening.privateKey, 256);
  const key = await crypto.subtle.importKey('raw', shared, 'HKDF', false, ['deriveBits']);
  return hkdf(key, new Uint8Array(), ascii('edgebft/account-password/v1'), number(status.chain, 4), number(account, 8));
}

// sealedPassword is the secret that a purchase seals to the broker. Earlier releases stored a random one per topic,
// which MQTT clients may still use, and did not store wallet.derive.
export async function sealedPassword(me, broker, topic) {
  const stored = (await load('bought'))?.[topic]?.password;
  if (stored) return stored;
  if (!me.wallet.derive) return accountPassword(me, broker);
  return hkdf(me.wallet.derive, broker.key, ascii('edgebft/password/v1'), number(me.status.chain, 4));
}

// passwordOf prefers a key that was won, then the account password, then the sealed password. It may return null.
export async function passwordOf(me, broker, grant) {
  const own = broker && isOwnBroker(me.status, broker);
  if (!grant.purchase) {
    const info = join(ascii('BFTMKT/key/v1'), unhex(grant.ref));
    const won = await unseal(me.wallet.opening, info, unbase64url(grant.sealed ?? '')).catch(() => null);
    if (won && (!own || hex(await crypto.subtle.digest('SHA-256', won)) === grant.keyHash)) return base64url(won);
  }
  if (own) return accountPassword(me, broker);
  return broker && grant.purchase ? sealedPassword(me, broker, grant.object) : null;
}
