// SPDX-License-Identifier: Apache-2.0

// The live images of a camera service, for its client.

import { nameOf, own } from './find.js';
import { get } from './send.js';
import { token } from './watch.js';
import { zip } from './zip.js';

const maxImages = 1000, maxBytes = 64e6, timeoutMS = 15_000, sessionMS = 30_000;
// A provider chooses the bytes. Other types, such as SVG, could run scripts when opened.
const suffixes = new Map([['image/jpeg', 'jpg'], ['image/png', 'png']]);

const element = id => document.getElementById(id);
const { service, client } = element('service').dataset;
const image = element('frames').querySelector('img'), badge = element('frames').querySelector('.badge');
const intervalMS = Number(element('frames').dataset.interval) || 500;
const kept = [];
let session, latest;

// report shows why the images are not live, or that they are.
function report(problem) {
  if (element('frame-status').textContent !== problem) element('frame-status').textContent = problem;
  badge.hidden = !!problem;
}

function keep(file) {
  kept.push(file);
  while (kept.length > maxImages || kept.reduce((sum, f) => sum + f.size, 0) > maxBytes) kept.shift();
  element('save-frames').textContent = `Save all (${kept.length})`;
}

async function show(blob, headers) {
  const captured = Number(headers.get('Frame-Captured')), arrived = Number(headers.get('Frame-Arrived'));
  const date = new Date(session.origin + Math.min(captured, arrived));
  const name = `${date.toISOString().replace(/[-:]/g, '')}.${suffixes.get(blob.type)}`;
  const file = new File([blob], name, { type: blob.type, lastModified: date });
  const decoded = suffixes.has(blob.type) && await createImageBitmap(file).catch(() => null);
  if (!decoded) throw new Error('the provider sent an invalid image');
  const details = [
    date.toLocaleTimeString('en-GB'), await nameOf(headers.get('Frame-Provider')),
    `${decoded.width} × ${decoded.height}`, `${Math.max(0, arrived - captured).toLocaleString('en')} ms`];
  decoded.close();
  element('frame-details').querySelectorAll('dd').forEach((cell, i) => { cell.textContent = details[i]; });
  setTimeout(URL.revokeObjectURL, timeoutMS, image.src); // its download may just have begun
  image.src = URL.createObjectURL(file);
  Object.assign(element('save-frame'), { href: image.src, download: name });
  image.hidden = element('frame-details').hidden = false;
  keep(file);
}

async function fetchImage(wallet) {
  if (!(Date.now() < session?.expires)) {
    const [bearer, { origin }] = await Promise.all([token(wallet), get('/v1/status')]);
    session = { bearer, origin: Date.parse(origin), expires: Date.now() + sessionMS };
  }
  const r = await fetch(`/v1/services/${service}/frame`, {
    headers: { Authorization: 'Bearer ' + session.bearer }, cache: 'no-store', signal: AbortSignal.timeout(timeoutMS),
  });
  if (r.status === 401) session = null;
  if (!r.ok) throw new Error((await r.json()).detail);
  const blob = await r.blob(), stamp = r.headers.get('Frame-Arrived');
  if (stamp !== latest?.stamp) {
    await show(blob, r.headers);
    latest = { stamp, received: Date.now() };
  }
  if (Date.now() - latest.received > 3 * intervalMS + 2000) throw new Error('the provider has stopped sending');
}

async function poll(wallet) {
  while (element('live').dataset.running === 'true') {
    report(await fetchImage(wallet).then(() => '', e => `No live image: ${e.message}`));
    await new Promise(done => setTimeout(done, Math.min(Math.max(intervalMS / 2, 250), 5000)));
  }
  report('The service has ended.');
}

async function saveAll() {
  const href = URL.createObjectURL(await zip([...kept]));
  Object.assign(document.createElement('a'), { href, download: `service-${service.slice(0, 8)}.zip` }).click();
  setTimeout(URL.revokeObjectURL, 60_000, href);
}

export async function startImages() {
  const me = await own();
  if (me?.account !== client) return;
  element('save-frames').addEventListener('click', saveAll);
  report('Waiting for the first image.');
  poll(me.wallet);
}
