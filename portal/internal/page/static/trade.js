// SPDX-License-Identifier: Apache-2.0

// What people do on the pages of charging, energy, parcels, cover and sites.
// A form names the type of its transaction, and has the fields in its data and inputs.

import { nameOf, own, tokens } from './find.js';
import { hex } from './keys.js';
import { remoteTransfer } from './remote.js';
import { get, Problem, send } from './send.js';
import { hour } from './terms.js';

const noLimit = 32767; // tenths of °C

// receipt is the document of an event in EPCIS 2.0 that says that an account has received a parcel.
const receipt = (chain, parcel, account) => JSON.stringify({
  '@context': 'https://ref.gs1.org/standards/epcis/2.0.0/epcis-context.jsonld',
  type: 'ObjectEvent', eventTime: new Date().toISOString(), eventTimeZoneOffset: '+00:00', action: 'OBSERVE', bizStep: 'receiving',
  epcList: [`urn:edgebft:${chain}:parcel:${parcel}`], readPoint: { id: `urn:edgebft:${chain}:account:${account}` },
});

// requireMeter rejects a seller whose delivery no meter can report.
async function requireMeter(account) {
  const r = await fetch('/energy?account=' + account);
  if (!r.ok) throw new Problem('The portal could not check your meter. Retry later.');
  const missing = new DOMParser().parseFromString(await r.text(), 'text/html').getElementById('no-meter');
  if (missing) throw new Problem(missing.textContent);
}

// acts complete the fields of a form, send them, and return what there is to say.
const acts = {
  remoteTransfer,
  async sessionReserve(x, go, status) {
    await go({ expires: BigInt(status.time) + BigInt(x.held) });
    const fee = x.noShow === '0' ? '' : `, less a fee of ${tokens(x.noShow)}`;
    return `Connector ${x.connector} is reserved for you, with ${tokens(x.maxCost)} locked. If charging does not begin in time, you get them back${fee}.`;
  },
  async sessionStop(x, go) {
    await go();
    const s = await get('/v1/sessions/' + x.session);
    return `You have paid ${tokens(s.cost)}, and got ${tokens(BigInt(s.maxCost) - BigInt(s.cost))} back.`;
  },
  async energyOrder(x, go, status, account) {
    if (x.side === '2') await requireMeter(account);
    await go();
    const collateral = x.side === '2' && x.cap ? (BigInt(x.wh) * BigInt(x.cap) + 999n) / 1000n : 0n;
    return `Your order to ${x.side === '1' ? 'buy' : 'sell'} ${BigInt(x.wh).toLocaleString('en')} Wh at ${tokens(x.price)} a kWh or better will be matched when orders close.` +
      (collateral ? ` You have locked ${tokens(collateral)} as collateral until your meter reports.` : '');
  },
  async shipmentEscrow(x, go, status, account) {
    const parcel = x.parcel.toLowerCase() || hex(crypto.getRandomValues(new Uint8Array(16)));
    await go({
      parcel, consignee: x.consignee || account, deadline: BigInt(status.time) + BigInt(x.hours) * hour,
      maxTemp: x.degrees === '' ? noLimit : Math.round(10 * x.degrees), penaltyBps: Math.round(100 * x.percent),
    });
    const { payee, deposit } = await get(`/v1/parcels/${parcel}/shipment`);
    const terms = (payee ? ` for ${await nameOf(payee)}` : '') + (deposit ? `, and a deposit of ${tokens(deposit)}` : '');
    return `You have locked ${tokens(x.amount)}${terms}. Tell the shipper the parcel ID: ${parcel}`;
  },
  async epcisAnchor(x, go, status, account) {
    const text = new TextEncoder().encode(receipt(status.chain, x.parcel, account));
    await go({ eventHash: hex(await crypto.subtle.digest('SHA-256', text)), readPoint: x.shipper ?? account, eventTime: status.time });
    const link = document.getElementById('document');
    Object.assign(link, { href: URL.createObjectURL(new Blob([text], { type: 'application/ld+json' })), download: `receipt-${x.parcel}.json`, hidden: false });
    return `You hold parcel ${x.parcel.slice(0, 8)} now.`;
  },
  async coverOpen(x, go) {
    await go();
    return `You have locked ${tokens(x.sum)}. The policy becomes active once ${await nameOf(x.insured)} pays a premium.`;
  },
  async coverPay(x, go) {
    await go();
    const c = await get('/v1/covers/' + x.cover);
    return `You have paid ${tokens(BigInt(c.minutePrice) * BigInt(x.minutes))} for ${x.minutes} more ${x.minutes === '1' ? 'minute' : 'minutes'}.`;
  },
  async coverClose(x, go) {
    await go();
    const c = await get('/v1/covers/' + x.cover);
    return c.state === 'closed' ? `The policy is closed, and you have ${tokens(c.sum)} back.` : 'The policy accepts no more premiums. The sum is refunded after the last paid minute.';
  },
};

// startTrade shows the forms that the account of this browser can use.
export async function startTrade(attempt, tell) {
  const me = await own();
  if (!me) return;
  // Rows are replaced as the page follows the ledger. A rule holds for those that come, too.
  const rules = new CSSStyleSheet();
  rules.replaceSync(`.act:not([data-for]), .act[data-for="${BigInt(me.account)}"] { display: var(--shown); }`);
  document.adoptedStyleSheets = [rules];
  let busy = false; // a button that was switched off is on again once its row is replaced
  document.getElementById('main').addEventListener('submit', async e => {
    const form = e.target;
    const { type } = form.dataset;
    if (!type) return;
    e.preventDefault();
    if (busy) return;
    busy = true;
    const x = { ...form.dataset, ...Object.fromEntries(new FormData(form)) };
    const go = more => send(me.wallet, type, { ...x, ...more }, tell);
    await attempt(form.querySelector('button'), async () => {
      tell('Sending …');
      tell(await acts[type](x, go, await get('/v1/status'), me.account), 'ok');
      form.reset();
    });
    busy = false;
  });
  document.getElementById('keyless').hidden = true;
  Object.assign(document.getElementById('me'), { href: '?account=' + me.account, hidden: false });
}
