// SPDX-License-Identifier: Apache-2.0

// What owners do with their devices: offer data, set prices, and sell the device itself. A sale is a draft, which the buyer signs, too.

import { nameOf, own, titleOf, tokens } from './find.js';
import { hex, unhex } from './keys.js';
import { rekey, saveNewKey } from './rekey.js';
import { join } from './seal.js';
import { draft, fairRules, get, number, Problem, send, signDraft } from './send.js';
import { hour, lastingGrants, max, moment } from './terms.js';

const notForSale = String(2n ** 64n - 1n); // the unit price that stops a sale

// liveTopic returns the hash that names live data, and what the ledger has about those of a device.
async function liveTopic(device) {
  const ascii = text => new TextEncoder().encode(text);
  const sha = async bytes => new Uint8Array(await crypto.subtle.digest('SHA-256', bytes));
  const topic = await sha(ascii('sensor/live'));
  const { chain } = await get('/v1/status');
  const id = hex((await sha(join(ascii('BFTMKT/topic/v1'), number(chain, 4), unhex(device), topic))).slice(0, 16));
  const { items } = await get(`/v1/devices/${device}/topics?limit=500`);
  return { topic, now: items.find(t => t.topic === id) };
}

// periodIn reads a duration from a form. A current value of 0, which follows the ledger's default, stays if unchanged.
function periodIn(form, name, current, fallback) {
  const count = form.elements[name], unit = form.elements[name + 'Unit'];
  if (!count) return { ms: current };
  const ms = BigInt(count.value) * BigInt(unit.value);
  if (ms >> 64n) throw new Problem(`The ${name} is too long.`);
  const changed = ms !== (BigInt(current) || BigInt(fallback));
  const units = unit.selectedOptions[0].text;
  return { ms: changed ? ms : current, changed, text: `${count.value} ${count.value === '1' ? units.slice(0, -1) : units}` };
}

// offer sends what has changed in a form.
async function offer(form, tell) {
  const { wallet } = await own();
  const { device, title } = form.dataset;
  const { sale, least, hourly, rate, gateway } = form.elements;
  const now = await get('/v1/devices/' + device);
  if (hourly.checked && !hourly.defaultChecked && !rate.value) throw new Problem('Enter the price of an hour.');
  const done = [];
  const { params } = await get('/v1/params');
  const term = periodIn(form, 'term', now.term, params.grant_term_ms);
  const bidding = periodIn(form, 'window', now.windowMs ?? 0, params.w_min_ms);
  if (bidding.changed && bidding.ms + BigInt(params.w_min_ms) >= BigInt(params.auction_ms)) {
    throw new Problem(`Bidding for ${bidding.text} exceeds the maximum length of an auction. Choose a shorter time.`);
  }
  if (gateway && gateway.value !== (now.gateway ?? '')) {
    await send(wallet, 'gatewaySet', { device, gateway: gateway.value }, tell);
    done.push(gateway.value ? `${await nameOf(gateway.value)} may report its readings` : 'it has no gateway any more');
  }
  if (sale.checked && (!now.checkedIn || now.minPrice !== least.value || term.changed || bidding.changed)) {
    await send(wallet, 'deviceCheckIn', {
      device, flags: now.flags, minPrice: least.value, hourPrice: now.hourPrice, term: term.ms, windowMs: bidding.ms,
    }, tell);
    done.push(`its data are for sale at auction, from ${tokens(least.value)} for ${term.text}`);
    if (bidding.changed) done.push(`bidding lasts at least ${bidding.text}`);
  }
  if (!sale.checked && now.checkedIn) {
    await send(wallet, 'deviceCheckOut', { device }, tell);
    done.push('its data are not for sale at auction any more');
  }
  const live = await liveTopic(device);
  const selling = live.now?.kind === 'live' && !live.now.suspended && live.now.unitPrice !== notForSale;
  const price = unitPrice =>
    send(wallet, 'topicPut', { device, topic: live.topic, unitPrice, unitMs: hour, minUnits: 1 }, tell);
  if (!hourly.checked && selling) {
    await price(notForSale);
    done.push('the hourly sale has stopped, and access that was bought continues');
  }
  const unchanged = selling && live.now.unitPrice === rate.value && live.now.unitMs === String(hour);
  if (hourly.checked && rate.value && !unchanged) {
    await price(rate.value);
    done.push(`an hour of live data costs ${tokens(rate.value)}`);
  }
  tell(`${title}: ${done.join('; ') || 'nothing was changed'}.`, 'ok');
}

// warnOfPrice shows whether an auction can sell access for less than a tenth of its hourly cost, like "portal device".
function warnOfPrice(form) {
  const { sale, least, hourly, rate, term, termUnit } = form.elements;
  let text = '';
  if (sale.checked && hourly.checked && [least, rate, term].every(input => /^\d+$/.test(input.value))) {
    const costAt = price => (BigInt(price) * BigInt(term.value) * BigInt(termUnit.value) + hour - 1n) / hour;
    const reserve = max(least.value, costAt(form.dataset.hourlyReserve)), worth = costAt(rate.value);
    if (reserve < worth / 10n) {
      text = `A bid of ${tokens(reserve)} can win access that costs ${tokens(worth)} by the hour. ` +
        'Raise the minimum bid or shorten the term.';
    }
  }
  form.querySelector('.underpriced').textContent = text;
}

// sell makes the draft, and shows the link for the buyer.
async function sell(form, tell) {
  const { wallet, account } = await own();
  const { device, title } = form.dataset;
  const to = form.elements.to.value;
  if (to === account) throw new Problem('This device is yours already.');
  await get('/v1/accounts/' + to).catch(e => { throw e.status === 404 ? new Problem(`There is no account ${to}.`) : e; });
  const { head } = await get('/v1/devices/' + device);
  const grants = await lastingGrants(device, account, (await get('/v1/params')).params);
  const grantsUntil = max(1, ...grants.map(g => g.end)); // 0 would accept the default term
  const id = await draft(wallet, 'ownershipTransfer', { device, prevLink: head, to, price: form.elements.price.value, grantsUntil });
  const link = form.querySelector('output');
  link.textContent = `${location.origin}/wallet#draft=${id}`;
  tell(`Send the link to the buyer of ${title}, who has 10 minutes to sign. Any other transaction of your account ` +
    'voids the offer, even a key delivery by one of your devices: then make a new offer.');
}

// addDevice registers a device and shows its card.
async function addDevice(form, tell) {
  const device = await (await import('./register.js')).register(form, tell);
  const simulated = form.elements.deviceKey.files[0].sample;
  tell(`${form.elements.title.value} is registered. Set its prices` +
    (simulated ? '; the demo starts the device.' : ', and start the device.'), 'ok');
  form.reset();
  form.closest('details').open = false;
  const page = new DOMParser().parseFromString(await (await fetch(location.href)).text(), 'text/html');
  const card = page.getElementById('o' + device)?.closest('article');
  if (!card) return; // the page lists a limited number of devices
  document.getElementById('owned').prepend(card);
  card.querySelector('.run').open = !simulated;
  card.querySelector('input').focus();
}

const describe = async (form, tell) => (await import('./register.js')).describe(form, tell);

// startOwner shows the forms to whom the devices belong.
export async function startOwner(section, attempt, tell) {
  const me = await own();
  if (!me) return;
  const yours = document.getElementById('yours');
  if (yours) {
    yours.hidden = false;
    yours.querySelector('a').href = '/owner?account=' + me.account;
  }
  if (section?.dataset.account !== me.account) return;
  section.hidden = false;
  section.addEventListener('submit', e => {
    e.preventDefault();
    const act = { offer, sell, describe, rekey, register: addDevice }[e.target.className];
    attempt(e.target.querySelector('button:not([type])'), () => act(e.target, tell));
  });
  section.addEventListener('click', ({ target }) => {
    if (target.matches('.rekey [name=generate]')) saveNewKey(target.form);
  });
  section.addEventListener('input', ({ target }) => { // entering a price switches its sale on
    if (target.name === 'rate') target.form.elements.hourly.checked = target.value !== '';
    if (target.name === 'least') target.form.elements.sale.checked = true;
    if (target.form.matches('.offer')) warnOfPrice(target.form);
  });
  section.querySelectorAll('form.offer').forEach(warnOfPrice);
  document.getElementById('sample')?.addEventListener('click', ({ target }) =>
    attempt(target, async () => (await import('./register.js')).useSample(target.form)));
}

// showGrants lists the access that a sale does not end, and the limit that the buyer signs.
async function showGrants(section, { sender, payload }) {
  const [status, { params }] = await Promise.all([get('/v1/status'), get('/v1/params')]);
  const grants = await lastingGrants(payload.device, sender, params);
  let limit = 'Under the rules of this ledger, the seller can add grants until you sign.';
  if (fairRules(params)) {
    const until = BigInt(payload.grantsUntil ?? 0) || BigInt(status.time) + BigInt(params.grant_term_ms);
    const after = until > BigInt(status.time) ? ` after ${moment(status, until)}` : '';
    limit = `The seller's access ends. The sale is rejected if a third party has access${after}.`;
  }
  section.querySelector('.grants').textContent =
    `${limit} ${grants.length ? 'These accounts keep their access:' : 'No other account has access now.'}`;
  const names = await Promise.all(grants.map(g => nameOf(g.account)));
  section.querySelector('ul').replaceChildren(...grants.map((g, i) => Object.assign(document.createElement('li'), {
    textContent: `${names[i]} until ${moment(status, g.end)}`,
  })));
}

const voidOffer = cause => new Problem(`${cause}. Ask the seller for a new link.`);

// checkOffer rejects an offer that the ledger can no longer accept.
async function checkOffer({ sender, nonce, validUntil, payload }) {
  const [seller, status] = await Promise.all([get('/v1/accounts/' + sender), get('/v1/status')]);
  const { owner } = await get('/v1/devices/' + payload.device); // last, because the sale itself uses the nonce
  if (owner === payload.to) throw new Problem('You already own this device.');
  if (BigInt(seller.nonce) >= BigInt(nonce)) {
    throw voidOffer("This offer is void, because the seller's account has sent a transaction since making it");
  }
  if (BigInt(validUntil) && BigInt(validUntil) < BigInt(status.time)) throw voidOffer('This offer has expired');
}

function explainMissingOffer(e) {
  throw e.status === 404 ? voidOffer('This offer has expired or was already used') : e;
}

// showDraft says what a draft is about that somebody sent, and lets the browser's key sign it.
export async function showDraft(section, id, attempt, tell) {
  const me = await own();
  const d = await get('/v1/drafts/' + id).catch(explainMissingOffer);
  if (!me || d.type !== 'ownershipTransfer' || d.payload.to !== me.account) throw new Problem('This offer is not for the account of this browser.');
  await checkOffer(d);
  const { device, price } = d.payload;
  const link = section.querySelector('a');
  link.href = '/devices/' + device;
  link.textContent = await titleOf(device);
  section.querySelector('.who').textContent = await nameOf(d.sender);
  section.querySelector('.price').textContent = tokens(price);
  await showGrants(section, d);
  section.hidden = false;
  section.querySelector('button').onclick = e => attempt(e.target, async () => {
    const sent = await signDraft(me.wallet, id, 'counterparty-' + me.account, d, tell).catch(async failure => {
      await checkOffer(d);
      explainMissingOffer(failure);
    });
    section.hidden = true;
    tell(sent ? `${link.textContent} is yours now. Its data are sold at the prices that you set under “Owners”.` : 'Signed. The seller has to sign, too.');
  });
}
