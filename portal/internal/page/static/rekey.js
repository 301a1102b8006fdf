// SPDX-License-Identifier: Apache-2.0

// Replacement of a device's key. The owner saves a new key and then chooses that file, which proves that it was saved.

import { own } from './find.js';
import { hex, newSeed, pair } from './keys.js';
import { Problem, send } from './send.js';

export function saveNewKey(form) {
  const href = URL.createObjectURL(new Blob([newSeed() + '\n'], { type: 'application/octet-stream' }));
  const download = `device-${form.dataset.device.slice(0, 8)}.key`;
  Object.assign(document.createElement('a'), { href, download }).click();
  URL.revokeObjectURL(href);
}

export async function rekey(form, tell) {
  const { device, title } = form.dataset;
  const [file] = form.elements.newKey.files;
  const seed = (await file.slice(0, 4096).text()).trim().toLowerCase();
  if (!/^[0-9a-f]{64}$/.test(seed)) throw new Problem('That is not a valid key file. Save a new key and choose it.');
  const key = await pair('Ed25519', seed, ['sign']);
  await send((await own()).wallet, 'deviceRekey', { device, key: hex(key.publicKey) }, tell, { sign: key.privateKey });
  form.reset();
  tell(`${title}: the old key no longer works. Stop the device, overwrite its key file with ${file.name}, ` +
    'and restart it.', 'ok');
}
