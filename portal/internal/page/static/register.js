// SPDX-License-Identifier: Apache-2.0

// Registration of a device with its maker's certificate, and changes to its position and attributes.

import { own } from './find.js';
import { hex, pair, unhex } from './keys.js';
import { join } from './seal.js';
import { call, get, number, Problem, send } from './send.js';

const maxAttributes = 16;
const encode = text => new TextEncoder().encode(text);
const sha256 = async bytes => hex(await crypto.subtle.digest('SHA-256', bytes));
const isHex = (text, bytes) => typeof text === 'string' && text.length === 2 * bytes && /^[0-9a-f]*$/.test(text);
const find = path => get(path).catch(e => { if (e.status !== 404) throw e; });
const textIn = async input => (await input.files[0].slice(0, 4096).text()).trim();

// detailsIn reads position and attributes. Current attributes without a field are kept.
function detailsIn(form, current = []) {
  const { lat, lon } = form.elements;
  if (!lat.value !== !lon.value) throw new Problem('Enter both latitude and longitude, or neither.');
  const values = new Map(current.map(a => [a.key, a.value]));
  for (const input of form.querySelectorAll('[data-attribute]')) {
    values.set(Number(input.dataset.attribute), input.valueAsNumber);
  }
  const attrs = [...values].map(([key, value]) => ({ key, value })).filter(a => !Number.isNaN(a.value));
  if (attrs.length > maxAttributes) throw new Problem(`A device has at most ${maxAttributes} attributes.`);
  attrs.sort((a, b) => a.key - b.key);
  return { lat: Math.round(lat.value * 1000), lon: Math.round(lon.value * 1000), attrs };
}

// certificateIn returns a certificate whose signature is valid, with the capabilities of its model.
async function certificateIn(input) {
  const c = await textIn(input).then(JSON.parse).catch(() => null);
  if (!Number.isInteger(c?.chain) || !isHex(c.model, 16) || !isHex(c.deviceKey, 32) || !isHex(c.signature, 64)) {
    throw new Problem('That is not a valid device certificate. Choose the file that the maker issued.');
  }
  const model = await find('/v1/models/' + c.model);
  if (!model) throw new Problem('The model in the certificate is unknown here. Ask the maker for a new certificate.');
  const maker = await get('/v1/accounts/' + model.oem);
  const key = await crypto.subtle.importKey('raw', unhex(maker.key), 'Ed25519', false, ['verify']);
  const message = join(encode('BFTMKT/device/v1'), number(c.chain, 4), unhex(c.model), unhex(c.deviceKey));
  if (!await crypto.subtle.verify('Ed25519', key, unhex(c.signature), message)) {
    throw new Problem('The certificate is not signed by the current key of the maker. Ask the maker for a new one.');
  }
  return { ...c, caps: model.caps };
}

// storeDescription stores the Thing Description of a new device at the portal and returns its hash.
async function storeDescription(form, device, model) {
  const { broker } = await get('/v1/status');
  if (!broker?.address) throw new Problem('This portal has no broker, which devices need. Use another portal.');
  const query = new URLSearchParams({ device, broker: broker.address, brokerKey: broker.key });
  for (const name of ['title', 'quantity', 'unit']) query.set(name, form.elements[name].value.trim());
  const r = await fetch('/owner/description?' + query);
  if (!r.ok) throw new Problem(await r.text());
  const description = await r.arrayBuffer();
  const hash = await sha256(description);
  await call('PUT', `/v1/things/${hash}?model=${model}`, description, 'application/td+json');
  return hash;
}

// register claims a device for this browser's account and returns its ID. The device's key is neither sent nor stored.
export async function register(form, tell) {
  const { wallet } = await own();
  const details = detailsIn(form);
  const certificate = await certificateIn(form.elements.certificate);
  const seed = (await textIn(form.elements.deviceKey)).toLowerCase();
  const key = isHex(seed, 32) && await pair('Ed25519', seed, ['sign']);
  if (!key || hex(key.publicKey) !== certificate.deviceKey) {
    throw new Problem('The key does not match the certificate. Choose the key file that came with the device.');
  }
  const device = (await sha256(key.publicKey)).slice(0, 32);
  if (await find('/v1/devices/' + device)) {
    throw new Problem('This device is already registered. Its owner can transfer it under “Sell the device”.');
  }
  const tdHash = await storeDescription(form, device, certificate.model);
  await send(wallet, 'deviceClaim', { ...certificate, ...details, tdHash }, tell, { sign: key.privateKey });
  return device;
}

// describe saves the position and attributes of a registered device.
export async function describe(form, tell) {
  const { wallet } = await own();
  const { device, title } = form.dataset;
  const now = await get('/v1/devices/' + device);
  if (/[^0]/.test(now.liveAuction)) throw new Problem('Position and attributes cannot change until the auction ends.');
  await send(wallet, 'deviceDescribe', { ...now, ...detailsIn(form, now.attrs) }, tell);
  tell(`${title}: position and attributes are saved.`, 'ok');
}

// useSample fills the form with the files of the demo's next unregistered plug.
export async function useSample(form) {
  const files = await get('/owner/sample');
  if (!files) {
    throw new Problem('The demo has no sample left, or ledger rules before version 5. ' +
      'Register a device with “edgebft portal device --maker”.');
  }
  for (const [field, name] of [['certificate', 'sample.cert'], ['deviceKey', 'sample.key']]) {
    const chosen = new DataTransfer();
    chosen.items.add(Object.assign(new File([files[field]], name), { sample: true }));
    form.elements[field].files = chosen.files;
  }
  form.elements.title.value ||= 'Sample plug';
  form.elements.title.focus();
}
