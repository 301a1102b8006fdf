// SPDX-License-Identifier: Apache-2.0

// The page of payment channels: opens channels, and shows a card for each channel of this browser's account.

import { chart, quantity } from './chart.js';
import { nameOf, own, thingOf, tokens } from './find.js';
import { edit, load } from './keys.js';
import { Payer, unclosedChannels } from './payer.js';
import { get, Problem, resume, send } from './send.js';
import { moment } from './terms.js';

const find = id => document.getElementById(id);
const transient = e => e instanceof TypeError || e.status === 429 || e.status === 503;

// sellerOf describes the device that has the payee's key. A channel opened by other means may pay any account.
async function sellerOf(payee) {
  const { key } = await get('/v1/accounts/' + payee);
  const { device } = await get('/v1/device-keys/' + key).catch(() => ({ device: '' }));
  const thing = device ? await thingOf(device).catch(() => null) : null;
  const unit = Object.values(thing?.properties ?? {}).find(p => p.unit)?.unit ?? '';
  const callsOnly = Boolean(thing?.['edge:direct']?.routes?.length) &&
    await get(`/v1/devices/${device}/offer`).then(() => false, e => e.status === 404);
  return { device, unit, callsOnly, title: thing?.title ?? await nameOf(payee) };
}

class Card {
  element = find('my-channel').content.firstElementChild.cloneNode(true);
  readings = new Map(); // by total promised
  busy = false;
  buying = false;
  problem = '';

  constructor(payer, seller, status, attempt, tell) {
    Object.assign(this, { payer, seller, status });
    this.element.querySelector('h3').textContent = seller.title;
    const actions = { one: () => this.buy(1), stream: () => this.buy(Infinity), close: () => payer.close(tell) };
    for (const [name, act] of Object.entries(actions)) {
      this.button(name).addEventListener('click', async e => {
        this.busy = true;
        tell('');
        this.render();
        await attempt(e.target, act);
        await payer.refresh().catch(() => {}); // the device may have claimed
        this.busy = this.buying = false;
        this.render();
        e.target.focus({ preventScroll: true });
      });
    }
    this.button('stop').addEventListener('click', () => { this.buying = false; });
    this.button('accept').addEventListener('click', () => {
      payer.maxPrice = payer.last.price;
      tell('');
      this.render();
    });
    this.button('csv').addEventListener('click', () => this.save());
  }

  button(name) {
    return this.element.querySelector(`button[name=${name}]`);
  }

  field(name) {
    return this.element.querySelector(`[data-field=${name}]`);
  }

  async show() {
    if (this.payer.record.state === 'open' && !this.seller.callsOnly) {
      await this.payer.resume().catch(e => { this.problem = e.message; });
    }
    find('my-channels').append(this.element);
    find('my-channels').hidden = false;
    this.render();
  }

  async buy(count) {
    this.problem = '';
    if (!this.payer.last) { // the user must see the price first
      await this.payer.resume();
      return;
    }
    this.buying = true;
    this.render();
    this.button('stop').focus({ preventScroll: true });
    while (count > 0 && this.buying) {
      try {
        await this.payer.pay();
        this.problem = '';
        count--;
      } catch (e) {
        if (!transient(e)) throw e;
        this.problem = 'Waiting: ' + e.message;
        await new Promise(done => setTimeout(done, 1000));
      }
      this.render();
    }
  }

  render() {
    const { last, record } = this.payer;
    const texts = { state: record.state, note: this.problem };
    const rest = spent => tokens(BigInt(record.deposit) - BigInt(spent));
    if (last) Object.assign(texts, { count: quantity(last.count), price: tokens(last.price), left: rest(last.cum) });
    if (last && last.count !== '0' && !this.readings.has(last.cum)) {
      this.readings.set(last.cum, [Number(last.time), Number(last.value)]);
      texts.value = quantity(Number(last.value), this.seller.unit);
      this.chart ??= chart(this.field('chart'), { series: [this.seller.title], unit: this.seller.unit, height: 160 });
      this.chart.push(last.time / 1000, Number(last.value));
    }
    if (record.state === 'closed') {
      const note = `Closed: you paid ${tokens(record.paid)}.`;
      Object.assign(texts, { left: rest(record.paid), 'left-label': 'refunded', note });
    } else if (record.state === 'settling') {
      texts.note = `The channel awaits the final claim. You get the rest back by ${moment(this.status, record.until)}.`;
    } else if (this.seller.callsOnly) {
      texts.note = `The deposit of ${tokens(record.deposit)} pays for calls, which this portal does not see. ` +
        'To list them, run “edgebft portal spending list”.';
    }
    for (const [name, text] of Object.entries(texts)) this.field(name).textContent = text;
    this.field('state').className = 'badge ' + ({ open: 'ok', settling: 'warn' }[record.state] ?? '');
    for (const name of ['one', 'stream', 'close']) {
      Object.assign(this.button(name), { disabled: this.busy, hidden: record.state !== 'open' });
    }
    this.button('stream').hidden ||= this.buying;
    this.button('accept').hidden = this.busy || record.state !== 'open' || !this.payer.priceRose;
    if (last) this.button('accept').textContent = `Accept ${tokens(last.price)} per reading`;
    this.button('stop').hidden = !this.buying;
    this.button('csv').disabled = !this.readings.size;
    if (this.seller.callsOnly) {
      for (const e of this.element.querySelectorAll('.stats, button:not([name=close])')) e.hidden = true;
    }
  }

  save() {
    const { device } = this.seller;
    const rows = [...this.readings.values()].map(([ms, value]) => `${new Date(ms).toISOString()},${device},${value}\n`);
    const href = URL.createObjectURL(new Blob(['time,device,value\n', ...rows], { type: 'text/csv' }));
    Object.assign(document.createElement('a'), { href, download: `readings-${device.slice(0, 8)}.csv` }).click();
    URL.revokeObjectURL(href);
  }
}

// open returns the message for the user. It reuses an open channel, so that a repeated click locks nothing more.
async function open(me, form, tell) {
  if (!me) throw new Problem('You need an account to open a channel: see “My account”.');
  const deposit = BigInt(form.elements.deposit.valueAsNumber);
  const [offer, { params }] = await Promise.all([get(`/v1/devices/${form.dataset.seller}/offer`), get('/v1/params')]);
  if (BigInt(offer.price) > BigInt(form.dataset.price)) {
    throw new Problem(`The price rose to ${tokens(offer.price)}. Nothing was locked.`);
  }
  await resume(tell);
  const usable = c => c.payee === offer.payee && c.state === 'open' && (c.owner ?? offer.owner) === offer.owner;
  if ((await unclosedChannels(me.account)).some(c => usable(c) && !c.replaced)) {
    return 'You already have an open channel to this device. Nothing more was locked.';
  }
  if (!offer.owner) await edit('prices', prices => { prices[offer.payee] = offer.price; }); // before rules version 6
  await send(me.wallet, 'channelOpen', { ...offer, deposit }, tell);
  form.reset();
  const fee = params.minimum_fee === '0' ? '' : ` for a fee of ${tokens(params.minimum_fee)}`;
  return `You have locked ${tokens(deposit)}${fee}. Closing refunds the rest at once, or within ` +
    `${Math.ceil(offer.settleMs / 3_600_000)} h if the device is offline.`;
}

export async function startChannels(attempt, tell) {
  const [me, status] = await Promise.all([own(), get('/v1/status')]);
  const shown = new Set();
  const showNew = async () => {
    for (const record of await unclosedChannels(me.account)) {
      if (shown.has(record.channel)) continue;
      shown.add(record.channel);
      const payer = new Payer(me.wallet, status.chain, record, record.price ?? (await load('prices'))?.[record.payee]);
      await new Card(payer, await sellerOf(record.payee), status, attempt, tell).show();
    }
  };
  find('main').addEventListener('submit', e => {
    e.preventDefault();
    attempt(e.target.querySelector('button'), async () => {
      tell(await navigator.locks.request('edgebft-channel', () => open(me, e.target, tell)));
      await showNew();
      find('my-channels').scrollIntoView({ block: 'nearest' });
    });
  });
  if (!me) return;
  find('channel-keyless').hidden = true;
  await showNew();
}
