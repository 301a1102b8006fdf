// SPDX-License-Identifier: Apache-2.0

// Replacement of a device's key. The owner saves a new key and then chooses that file, which proves that it was saved.

import { accountOf, nameOf, own, tokens } from './find.js';
import { hex, newSeed, pair } from './keys.js';
import { report } from './messages.js';
import { Payer, unclosedChannels } from './payer.js';
import { get, Problem, send } from './send.js';
import { moment } from './terms.js';

export function saveNewKey(form) {
  const href = URL.createObjectURL(new Blob([newSeed() + '\n'], { type: 'application/octet-stream' }));
  const download = `device-${form.dataset.device.slice(0, 8)}.key`;
  Object.assign(document.createElement('a'), { href, download }).click();
  URL.revokeObjectURL(href);
}

const retry = 'Choose the same file again to retry.';

// settleChannels starts settling the channels that a device opened with an earlier key, and reports each of them.
async function settleChannels(wallet) {
  const [device, status] = await Promise.all([accountOf(wallet.publicKey), get('/v1/status')]);
  if (!device) return;
  for (const c of (await unclosedChannels(device.account)).filter(c => c.replaced)) {
    const payer = new Payer(wallet, status.chain, c), note = (text, kind) => report(c.channel, text, kind);
    const risk = `The old key can still pay up to ${tokens(c.deposit)} to ${await nameOf(c.owner ?? c.payee)}`;
    try {
      await payer.startSettling(note);
      const { state, until } = payer.record;
      note(state === 'closed' ? '' : `${risk} until ${moment(status, until)}, when its payment channel closes. ` +
        'The new key needs a new channel.', 'warn');
    } catch (e) {
      note(`${risk}, because ${await nameOf(c.payer)} could not settle its channel. ${e.message} ${retry}`, 'error');
    }
  }
}

export async function rekey(form, tell) {
  const { device, title } = form.dataset;
  const [file] = form.elements.newKey.files;
  const seed = (await file.slice(0, 4096).text()).trim().toLowerCase();
  if (!/^[0-9a-f]{64}$/.test(seed)) throw new Problem('That is not a valid key file. Save a new key and choose it.');
  const key = await pair('Ed25519', seed, ['sign']);
  const next = { publicKey: hex(key.publicKey), sign: key.privateKey };
  const installed = (await get('/v1/devices/' + device)).key === next.publicKey;
  if (!installed) await send((await own()).wallet, 'deviceRekey', { device, key: next.publicKey }, tell, next);
  await settleChannels(next).catch(e =>
    report(device, `The old key's payment channels could not be checked: ${e.message} ${retry}`, 'error'));
  form.reset();
  if (installed) return tell(`${title} already has this key.`);
  tell(`${title}: the key is replaced. Stop the device, overwrite its key file with ${file.name}, ` +
    'and restart it.', 'ok');
}
