// SPDX-License-Identifier: Apache-2.0

// The payer's end of a payment channel. It stores no total: the device returns the largest promise, and the payer's own
// signature proves the total. Any browser with the key can therefore continue.

import { tokens } from './find.js';
import { hex, unhex } from './keys.js';
import { join } from './seal.js';
import { ask, get, number, Problem, send } from './send.js';

const errChannelState = 503;

export class Payer {
  // maxPrice is the price at the opening. If that is unknown, the first quote takes its place.
  constructor(wallet, chain, record, maxPrice) {
    Object.assign(this, { wallet, chain, record, maxPrice, path: '/v1/channels/' + record.channel, last: null });
  }

  #message(cum) {
    const domain = new TextEncoder().encode('BFTMKT/promise/v1');
    return join(domain, number(this.chain, 4), unhex(this.record.channel), number(cum, 8));
  }

  async #promise(cum, route = 'promises') {
    const signature = hex(await crypto.subtle.sign('Ed25519', this.wallet.sign, this.#message(cum)));
    const sale = await ask(`${this.path}/${route}`, { cum: String(cum), signature });
    const key = await crypto.subtle.importKey('raw', unhex(this.wallet.publicKey), 'Ed25519', false, ['verify']);
    const own = await crypto.subtle.verify('Ed25519', key, unhex(sale.signature), this.#message(sale.cum));
    if (!own || BigInt(sale.cum) < cum || BigInt(sale.price) <= 0n) {
      throw new Problem('The reply of the device does not match your promises. Close the channel.');
    }
    this.maxPrice ??= sale.price;
    return this.last = sale;
  }

  get priceRose() {
    return Boolean(this.last) && BigInt(this.last.price) > BigInt(this.maxPrice);
  }

  // resume fetches the last sale and the current price, at no cost.
  resume() {
    return this.#promise(0n);
  }

  async refresh() {
    this.record = await get(this.path);
  }

  // pay buys one reading. After an error, the next call repeats the same promise.
  async pay() {
    if (this.priceRose) await this.resume(); // it may have fallen again
    const signed = new Set(); // a device may refuse a promise and still keep it
    for (;;) {
      const price = BigInt(this.last.price);
      const cum = BigInt(this.last.cum) + price;
      if (this.priceRose) {
        throw new Problem(`The price rose from ${tokens(this.maxPrice)} to ${tokens(price)}. ` +
          'Accept it or close the channel.');
      }
      if (cum > BigInt(this.record.deposit)) {
        throw new Problem('The deposit is spent. Close this channel and open a new one.');
      }
      signed.add(cum);
      const before = this.last;
      const sale = await this.#promise(cum).catch(async e => {
        if (e.status !== 402 || BigInt((await this.resume()).price) === price) throw e;
        return this.last;
      });
      if (!signed.has(BigInt(sale.cum))) continue;
      if (BigInt(sale.count) > 0n && (sale.count !== before.count || sale.time !== before.time)) return sale;
      throw new Problem('The device used the promise for a call on the same channel. Buy the reading again.');
    }
  }

  // close asks the device to claim, and otherwise starts the settlement period.
  async close(tell) {
    await this.#promise(0n, 'close').catch(() => {}); // the ledger has the outcome
    await this.refresh();
    await this.startSettling(tell);
  }

  async startSettling(tell) {
    if (this.record.state !== 'open') return;
    await send(this.wallet, 'channelStartSettle', this.record, tell).catch(e => {
      if (e.code !== errChannelState) throw e;
    });
    await this.refresh();
  }
}

// unclosedChannels returns the channels in which an account has a deposit. Those that an earlier key opened accept
// only that key's promises, and are marked as replaced.
export async function unclosedChannels(account) {
  const { key, keys } = await get('/v1/accounts/' + account);
  const replaced = c => [c.payerKey, keys?.first, key].find(k => k && /[^0]/.test(k)) !== key;
  const list = [];
  for (let after = ''; ;) {
    const page = await get(`/v1/accounts/${account}/channels?limit=500${after}`);
    list.push(...page.items.filter(c => c.payer === account && c.state !== 'closed'));
    if (!page.next) return list.map(c => ({ ...c, replaced: replaced(c) }));
    after = '&after=' + page.next;
  }
}
