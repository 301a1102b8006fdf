// SPDX-License-Identifier: Apache-2.0

// Auctions: bids on many devices at once, closed until everybody has bid. Amount and salt are saved before a bid is sent, since
// without them it cannot be revealed, and part of what is locked would be lost. Any open page of the marketplace reveals.

import { accountOf, brokerOf, tokens } from './find.js';
import { base64url, edit, load, unhex, unbase64url } from './keys.js';
import { join, unseal } from './seal.js';
import { get, number, Problem, send } from './send.js';

const ascii = text => new TextEncoder().encode(text);

async function commitment(chain, auction, bidder, amount, salt) {
  const parts = [ascii('BFTMKT/bid/v1'), number(chain, 4), unhex(auction), number(bidder, 8), number(amount, 8), salt];
  return new Uint8Array(await crypto.subtle.digest('SHA-256', join(...parts)));
}

const minute = 60_000n; // ms; browsers wake pages in the background once a minute
const none = '0'.repeat(32);

// placeBids opens auctions on all devices with an amount behind them, or finds those that are live, and bids.
export async function placeBids(form, tell) {
  const inputs = [...document.querySelectorAll('.bid input')];
  if (inputs.some(i => !i.validity.valid)) throw new Problem('A bid is a whole number of tokens.');
  const wanted = inputs.filter(i => i.value).map(i => ({
    device: i.dataset.device, title: i.dataset.title, amount: BigInt(i.value), input: i,
  })).sort((a, b) => a.device < b.device ? -1 : 1);
  if (!wanted.length) throw new Problem('Enter a bid for one or more devices first.');
  const wallet = await load('key');
  const account = await accountOf(wallet.publicKey);
  if (!account) throw new Problem('There is no account for your key yet: see “My account”.');
  const most = wanted.reduce((m, w) => w.amount > m ? w.amount : m, 0n);
  const [status, rules] = await Promise.all([get('/v1/status'), get('/v1/params')]);
  const free = [];
  for (const w of wanted) if ((await get('/v1/devices/' + w.device)).liveAuction === none) free.push(w);
  const refused = [];
  if (free.length) {
    tell(`Opening ${free.length === 1 ? 'an auction' : free.length + ' auctions'} …`);
    const commitUntil = BigInt(status.time) + BigInt(form.elements.minutes.value) * minute;
    const window = BigInt(rules.params.w_min_ms);
    const opened = await send(wallet, 'auctionBatchOpen', {
      maxPrice: most, commitUntil, revealUntil: commitUntil + (window > minute ? window : minute), devices: free.map(w => w.device),
    }, tell);
    opened.result.devices.forEach((d, i) => {
      if (d.code !== 0) refused.push({ ...free[i], why: d.title });
    });
  }
  let placed = 0;
  for (const w of wanted.filter(w => !refused.some(r => r.device === w.device))) {
    tell(`Bidding on ${w.title} …`);
    try {
      const { liveAuction: auction } = await get('/v1/devices/' + w.device);
      const salt = crypto.getRandomValues(new Uint8Array(32));
      const saved = { device: w.device, title: w.title, amount: w.amount, salt };
      await edit('bids', bids => {
        if (bids[auction]) throw new Problem('you have bid already');
        bids[auction] = saved;
      });
      // The same sum is locked for each device, so that it does not give the bid away.
      const closed = await commitment(status.chain, auction, account.account, w.amount, salt);
      await send(wallet, 'bidCommit', { auction, commitment: closed, lock: most }, tell).catch(async e => {
        if (e instanceof Problem) await edit('bids', bids => { delete bids[auction]; });
        throw e;
      });
      w.input.value = '';
      placed++;
    } catch (e) {
      if (!(e instanceof Problem)) throw e;
      refused.push({ ...w, why: e.message });
    }
  }
  tell([
    placed && `${placed} ${placed === 1 ? 'bid' : 'bids'} placed. Keep a page of the marketplace open until the bids are revealed: “My account” shows them.`,
    ...refused.map(r => `${r.title}: refused, ${r.why}.`),
  ].filter(Boolean).join(' '));
}

const unlessAbsent = e => {
  if (e.status !== 404) throw e;
};

// step takes a bid one step further. It returns what to say about it, and whether that is the end.
async function step(auction, bid, wallet, account, tell) {
  const a = await get('/v1/auctions/' + auction).catch(unlessAbsent);
  if (!a) return ['over', true]; // the ledger forgets auctions after some time
  const mine = await get(`/v1/auctions/${auction}/bids/${account.account}`).catch(unlessAbsent);
  if (!mine && a.phase === 'commit') return ['pending', false];
  if (!mine && a.phase === 'reveal') return ['not placed', true]; // later the ledger forgets the bids, and keeps who won
  if (a.phase === 'commit') return ['bidding is open', false];
  if (a.phase === 'reveal') {
    if (mine.state === 'committed') await send(wallet, 'bidReveal', { auction, amount: bid.amount, salt: bid.salt }, tell);
    return ['revealed', false];
  }
  if (mine?.state === 'unrevealed') return ['not revealed in time; part of the money is lost', true];
  if (a.phase === 'failed') return ['the auction failed', true];
  if (a.winner !== account.account) return ['lost; you were refunded', true];
  if (a.phase === 'cancelled') return ['the owner did not send the key; you were refunded', true];
  if (a.phase !== 'delivered') return [`won at ${tokens(a.price)}; waiting for the key`, false];
  return [`won at ${tokens(a.price)}; ${await takeKey(auction, bid, wallet, account)}`, true];
}

// takeKey opens the key that was won, and puts it with the passwords.
async function takeKey(auction, bid, wallet, account) {
  const grant = await get(`/v1/grants/${bid.device}/${account.account}`);
  let secret;
  try {
    secret = await unseal(wallet.opening, join(ascii('BFTMKT/key/v1'), unhex(auction)), unbase64url(grant.sealed));
  } catch {
    return 'the key that the owner sent cannot be opened: ask for another';
  }
  const broker = await brokerOf(bid.device);
  const pass = { device: bid.device, title: bid.title, server: broker?.server ?? '–', topic: broker?.topic ?? '–', password: base64url(secret) };
  await edit('bought', all => { all[bid.device] = pass; });
  return 'the key is here';
}

// startBids looks after all bids every few seconds, in one tab at a time.
export function startBids(tell, changed) {
  const look = () => navigator.locks.request('edgebft-auctions', { ifAvailable: true }, async lock => {
    const wallet = lock && await load('key');
    const open = Object.entries(wallet && await load('bids') || {}).filter(([, bid]) => !bid.over);
    if (!open.length) return;
    const account = await accountOf(wallet.publicKey);
    for (const [auction, bid] of open) {
      const [state, over] = await step(auction, bid, wallet, account, tell);
      if (state === bid.state) continue;
      await edit('bids', bids => {
        if (bids[auction]) Object.assign(bids[auction], { state, over });
      });
      tell(`${bid.title}: ${state}.`);
      await changed();
    }
  });
  const again = () => look().catch(e => tell(`Your bids could not be updated: ${e.message}`)).finally(() => setTimeout(again, 2000));
  again();
}

// showBids lists them.
export async function showBids() {
  const bids = Object.values(await load('bids') ?? {});
  document.getElementById('auctions').hidden = !bids.length;
  document.getElementById('bids').replaceChildren(...bids.map(b => {
    const row = document.createElement('li');
    row.textContent = `${b.title}: ${b.amount.toLocaleString('en')} tokens, ${b.state ?? 'pending'}`;
    return row;
  }));
}
