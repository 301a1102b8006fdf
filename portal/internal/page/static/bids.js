// SPDX-License-Identifier: Apache-2.0

// Auctions: bids on many devices at once, closed until everybody has bid. Amount and salt are saved before a bid is sent, since
// without them it cannot be revealed, and part of what is locked would be lost. Any open page of the marketplace reveals.

import { accountOf, brokerOf, tokens } from './find.js';
import { checkOverlap } from './grants.js';
import { base64url, edit, load, unhex, unbase64url } from './keys.js';
import { report } from './messages.js';
import { join, unseal } from './seal.js';
import { fairRules, get, number, Problem, send } from './send.js';
import { confirmWarnings, holdCost, max } from './terms.js';

const ascii = text => new TextEncoder().encode(text);

async function commitment(chain, auction, bidder, amount, salt) {
  const parts = [ascii('BFTMKT/bid/v1'), number(chain, 4), unhex(auction), number(bidder, 8), number(amount, 8), salt];
  return new Uint8Array(await crypto.subtle.digest('SHA-256', join(...parts)));
}

const minute = 60_000n; // ms; browsers wake pages in the background once a minute
const none = '0'.repeat(32);

const margin = 10_000n; // ms added to the owner's bidding time, which the ledger measures on execution

const sealed = (state = 'pending') => state === 'pending' || state === 'bidding is open';

function checkReserve(amount, reserve) {
  if (amount < BigInt(reserve)) throw new Problem(`the minimum bid is ${tokens(reserve)}`);
}

// checkAuction rejects a bid that cannot win the auction, or would win less than the page showed. It sets
// bid.bond, which is undefined unless the auction is in bond mode.
async function checkAuction(auction, bid, params) {
  const a = auction !== none && await get('/v1/auctions/' + auction);
  if (a.phase !== 'commit' || a.kind === 'english') {
    throw new Problem('its auction does not accept sealed bids now');
  }
  if (BigInt(a.term) < bid.term) throw new Problem('the term has become shorter: check it and bid again');
  checkReserve(bid.amount, a.reserve);
  bid.bond = a.mode === 'bond' ? BigInt(a.bond) : undefined;
  if (bid.bond > bid.amount) throw new Problem(`its auction takes a bond of ${tokens(a.bond)}, more than your bid`);
  if (a.mode === 'bond' && a.payMs < Number(params.w_min_ms)) {
    throw new Problem('its auction allows too little time to pay, which risks your bond');
  }
}

// plan checks a bid. It returns the bidding time of the auction to open, or 0 if one is running.
async function plan(bid, account, params, wanted) {
  const { validity, min } = bid.input;
  if (validity.badInput || validity.stepMismatch) throw new Problem('a bid is a whole number of tokens');
  checkReserve(bid.amount, min);
  const d = await get('/v1/devices/' + bid.device);
  if (d.owner === account) throw new Problem('you own this device');
  if (d.liveAuction !== none) await checkAuction(d.liveAuction, bid, params);
  bid.overlap = await checkOverlap(account, bid.device, bid.term);
  confirmWarnings(bid.title, bid.input.closest('.good'));
  if (d.liveAuction !== none) return 0n;
  if (bid.payMs) bid.bond = max(d.minPrice, d.hourPrice) && BigInt(min); // min is 1 for a reserve of 0
  return fairRules(params) ? max(wanted, BigInt(d.windowMs ?? params.w_min_ms) + margin) : wanted;
}

// openAuction requests an auction on the terms that the page shows. The request is public, so it omits the bid.
async function openAuction(bid, reveal, wallet, tell) {
  const status = await get('/v1/status');
  const commitUntil = BigInt(status.time) + BigInt(status.behind ?? 0) - BigInt(status.stalled ?? 0) + bid.window;
  const opened = await send(wallet, 'auctionBatchOpen', {
    maxPrice: bid.input.min, term: bid.term, commitUntil, revealUntil: commitUntil + reveal, devices: [bid.device],
    bond: bid.bond, payMs: bid.payMs,
  }, tell);
  return opened.result.devices[0];
}

// placeBids checks all bids in the table, opens the missing auctions, and bids. A refusal affects only its own bid.
export async function placeBids(form, tell) {
  const wanted = [...document.querySelectorAll('.bid input')].filter(i => i.value || i.validity.badInput).map(i => ({
    device: i.dataset.device, title: i.dataset.title, term: BigInt(i.dataset.term), input: i,
    amount: BigInt(/^\d+$/.test(i.value) ? i.value : Math.trunc(i.value)),
  })).sort((a, b) => Number(a.amount - b.amount));
  if (!wanted.length) throw new Problem('Enter a bid for one or more devices first.');
  const wallet = await load('key');
  const account = await accountOf(wallet.publicKey);
  if (!account) throw new Problem('There is no account for your key yet: see “My account”.');
  const [status, { params }] = await Promise.all([get('/v1/status'), get('/v1/params')]);
  const bidding = BigInt(form.elements.minutes.value) * minute, reveal = max(params.w_min_ms, minute);
  const accepted = [], refused = [], notes = [];
  const each = async (bids, act) => {
    for (const w of bids) await act(w).catch(e => refused.push({ ...w, why: e.message.replace(/\.$/, '') }));
  };
  // The highest accepted bid is locked for each device, so that the lock does not give the others away.
  let lock = 0n, locks = 0n, costs = 0n, placed = 0;
  await each(wanted, async w => {
    w.payMs = form.elements.bond.checked ? 2n * reveal : 0n;
    w.window = await plan(w, account.account, params, bidding);
    const held = w.window + reveal + margin + w.payMs * BigInt(params.cascade);
    const fee = BigInt(params.minimum_fee), bonded = w.bond !== undefined;
    // The bond is still locked when the winner pays.
    const cost = 3n * fee + (w.window && holdCost(params, held)) + (bonded ? w.bond + w.amount + fee : 0n);
    const needed = (bonded ? lock * locks : w.amount * (locks + 1n)) + costs + cost;
    if (needed > BigInt(account.balance)) {
      throw new Problem(`with this bid you need ${tokens(needed)}, but you have ${tokens(account.balance)}`);
    }
    accepted.push(w);
    costs += cost;
    if (!bonded) [lock, locks] = [w.amount, locks + 1n];
  });
  await each(accepted, async w => {
    tell(`Bidding on ${w.title} …`);
    const opened = w.window && await openAuction(w, reveal, wallet, tell);
    const { liveAuction: auction } = await get('/v1/devices/' + w.device);
    if (auction === none && opened.code) throw new Problem(opened.title);
    await checkAuction(auction, w, params);
    const locked = w.bond ?? max(lock, w.amount);
    const salt = crypto.getRandomValues(new Uint8Array(32));
    await edit('bids', bids => {
      if (bids[auction]) throw new Problem('you have bid already');
      const fine = locked * BigInt(params.noreveal_bps) / 10_000n;
      bids[auction] = { device: w.device, title: w.title, amount: w.amount, salt, fine };
    });
    const closed = await commitment(status.chain, auction, account.account, w.amount, salt);
    await send(wallet, 'bidCommit', { auction, commitment: closed, lock: locked }, tell).catch(async e => {
      if (e instanceof Problem) await edit('bids', bids => { delete bids[auction]; });
      throw e;
    });
    if (w.window > bidding) notes.push(`${w.title}: bidding lasts longer, as its owner requires.`);
    if (w.bond !== undefined) {
      notes.push(`${w.title}: the open page pays if you win; an unpaid win forfeits your bond of ${tokens(w.bond)}.`);
    }
    if (w.overlap) notes.push(`${w.title}: ${w.overlap}`);
    w.input.value = '';
    placed++;
  });
  const waiting = Object.values(await load('bids') ?? {}).some(bid => sealed(bid.state));
  tell([
    placed && `${placed} ${placed === 1 ? 'bid' : 'bids'} placed.`,
    waiting && 'Keep a page of the marketplace open until the bids are revealed: “My account” shows them.',
    ...notes,
    ...refused.map(r => `${r.title}: refused, ${r.why}.`),
  ].filter(Boolean).join(' '), refused.length ? 'error' : 'ok');
}

const unlessAbsent = e => {
  if (e.status !== 404) throw e;
};

// defaulted reports whether a revealed bid has forfeited its bond. Once the ledger has pruned the bids, that is known
// if a lower bid won or every bid had its turn.
async function defaulted(a, mine, bid) {
  if (mine || a.mode !== 'bond' || !a.position) return mine?.state === 'defaulted';
  if (a.phase === 'failed') return a.position < Number((await get('/v1/params')).params.cascade);
  return BigInt(a.price) < bid.amount;
}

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
  if (a.phase === 'cancelled' && a.winner === '0') return ['the auction was cancelled; you were refunded', true];
  if (mine ? mine.state === 'unrevealed' : bid.state === 'bidding is open' && a.winner !== account.account) {
    const fine = bid.fine === undefined ? 'part of the lock' : tokens(bid.fine);
    return [`not revealed in time, which needs an open page and a reachable portal; the fine is ${fine}`, true];
  }
  if (await defaulted(a, mine, bid)) return [`not paid in time; your bond of ${tokens(a.bond)} is forfeited`, true];
  if (a.phase === 'pay') {
    if (a.candidate !== account.account) return ['waiting: the win passes on if a higher bidder does not pay', false];
    if (BigInt(account.balance) < bid.amount + BigInt((await get('/v1/params')).params.minimum_fee)) {
      return [`you need ${tokens(bid.amount)} now to pay for your win, or your bond is forfeited`, false];
    }
    await send(wallet, 'awardPay', { auction, amount: bid.amount }, tell);
    return [`won at ${tokens(bid.amount)}; waiting for the key`, false];
  }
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
export function startBids(changed) {
  const look = () => navigator.locks.request('edgebft-auctions', { ifAvailable: true }, async lock => {
    const wallet = lock && await load('key');
    const open = Object.entries(wallet && await load('bids') || {}).filter(([, bid]) => !bid.over);
    if (!open.length) return;
    const account = await accountOf(wallet.publicKey);
    for (const [auction, bid] of open) {
      const progress = (text, kind) => report('step ' + auction, text && `${bid.title}: ${text}`, kind);
      let failure = '';
      const [state, over] = await step(auction, bid, wallet, account, progress).catch(e => {
        failure = `the bid could not be updated: ${e.message}`;
        return [bid.state];
      });
      progress(failure, 'error');
      if (state === bid.state) continue;
      await edit('bids', bids => {
        if (bids[auction]) Object.assign(bids[auction], { state, over });
      });
      if (!sealed(state)) report(auction, `${bid.title}: ${state}.`);
      await changed();
    }
  });
  const again = () => look()
    .then(() => report('bids', ''), e => report('bids', `Your bids could not be updated: ${e.message}`, 'error'))
    .finally(() => setTimeout(again, 2000));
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
