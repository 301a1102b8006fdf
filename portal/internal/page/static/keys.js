// SPDX-License-Identifier: Apache-2.0

// Keys in the browser. The seed exists only while it is made or read; what stays, in IndexedDB, are keys that no script can
// read out. Whoever loses the browser's data needs the seed again.

export const hex = bytes => Array.from(new Uint8Array(bytes), b => b.toString(16).padStart(2, '0')).join('');
export const unhex = text => Uint8Array.from(text.match(/../g) ?? [], pair => parseInt(pair, 16));
export const base64url = bytes => btoa(String.fromCharCode(...new Uint8Array(bytes))).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
export const unbase64url = text => Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), c => c.charCodeAt(0));

// What stands before the 32 bytes of a private key in the form PKCS #8, the only one that browsers read.
const pkcs8 = { Ed25519: '302e020100300506032b657004220420', X25519: '302e020100300506032b656e04220420' };

// pair makes keys that no script can read out, and the public one in bytes.
export async function pair(kind, secret, use) {
  const data = unhex(pkcs8[kind] + secret);
  const open = await crypto.subtle.importKey('pkcs8', data, kind, true, use);
  const publicKey = unbase64url((await crypto.subtle.exportKey('jwk', open)).x);
  const privateKey = await crypto.subtle.importKey('pkcs8', data, kind, false, use);
  data.fill(0);
  return { publicKey, privateKey };
}

function database() {
  return new Promise((done, fail) => {
    const r = indexedDB.open('edgebft', 1);
    r.onupgradeneeded = () => r.result.createObjectStore('wallet');
    r.onsuccess = () => done(r.result);
    r.onerror = () => fail(r.error);
  });
}

async function inStore(mode, act) {
  const db = await database();
  try {
    return await new Promise((done, fail) => {
      const t = db.transaction('wallet', mode);
      const r = act(t.objectStore('wallet'));
      t.oncomplete = () => done(r.result); // only now is it on disk
      t.onabort = () => fail(t.error);
    });
  } finally {
    db.close();
  }
}

export const load = name => inStore('readonly', s => s.get(name));
export const save = (name, value) => inStore('readwrite', s => s.put(value, name));
export const forget = name => inStore('readwrite', s => s.delete(name));

// edit changes what is kept under a name; one tab at a time, since each writes the whole.
export const edit = (name, change) => navigator.locks.request('edgebft-' + name, async () => {
  const value = await load(name) ?? {};
  change(value);
  await save(name, value);
});

export const newSeed = () => hex(crypto.getRandomValues(new Uint8Array(32)));

// keep makes the keys of a seed the browser's.
export async function keep(seed) {
  const signing = await pair('Ed25519', seed, ['sign']);
  const hash = new Uint8Array(await crypto.subtle.digest('SHA-512', unhex(seed)));
  const opening = await pair('X25519', hex(hash.slice(0, 32)), ['deriveBits']); // for keys that are sealed to the account
  await save('key', { publicKey: hex(signing.publicKey), sign: signing.privateKey, opening });
}
