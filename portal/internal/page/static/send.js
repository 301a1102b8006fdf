// SPDX-License-Identifier: Apache-2.0

// Transactions: written down as docs/reference/transactions.md says, signed here, and sent until there is an answer.

import { forget, hex, load, save, unhex } from './keys.js';
import { report } from './messages.js';
import { join } from './seal.js';

const ascii = text => new TextEncoder().encode(text);

export function number(value, bytes) {
  const b = new Uint8Array(8);
  new DataView(b.buffer).setBigUint64(0, BigInt(value));
  return b.slice(8 - bytes);
}

const sized = bytes => join(number(bytes.length, 2), bytes);

// fairRules reports whether the ledger has the signed terms and deposits of rules version 5.
export const fairRules = params => Number(params.rules_version) >= 5;

// trailing names the fields that rules version 5 appends to a payload. They are omitted if all are 0.
const trailing = {
  deviceCheckIn: ['windowMs'], ownershipTransfer: ['grantsUntil'], accessBuy: ['unitMs', 'payee'],
  shipmentEscrow: ['payee'], coverOpen: ['gateway'], servicePost: ['auditor', 'intervalMs'],
};

// appended encodes the fields that rules versions 6 and 7 append after those. They too are omitted if all are 0.
const appended = {
  servicePost: x => [
    number(x.hire ? 1 : 0, 1), number(x.resolution ?? 0, 2),
    ...['minLat', 'maxLat', 'minLon', 'maxLon'].map(bound => number(x.district?.[bound] ?? 0, 4)),
    number(x.quorum ?? 0, 1), ...x.device ? [unhex(x.device)] : []],
  providerOffer: x => x.device ? [unhex(x.device)] : [],
};

// envelope is a transaction without its signatures.
function envelope(x, type, fields, fair = true) {
  const [code, ...parts] = payloads[type](fields);
  const added = (trailing[type] ?? []).map(name => BigInt(fields[name] ?? 0));
  const tail = join(...appended[type]?.(fields) ?? []);
  if (fair && added.some(Boolean) || tail.some(Boolean)) parts.push(...added.map(value => number(value, 8)));
  if (tail.some(Boolean)) parts.push(tail);
  return join(number(1, 1), number(x.chain, 4), number(code, 1), number(x.sender, 8), number(x.nonce, 8), number(x.validUntil, 8), number(x.fee, 4), sized(join(...parts)));
}

const signature = async (wallet, body) =>
  new Uint8Array(await crypto.subtle.sign('Ed25519', wallet.sign, join(ascii('BFTMKT/tx/v1'), body)));

const deviceDetails = x => [
  unhex(x.tdHash), number(x.lat, 4), number(x.lon, 4), number(x.caps, 4), number(x.attrs.length, 2),
  ...x.attrs.flatMap(a => [number(a.key, 2), number(a.value, 4)])];

// payloads are the types that the pages need: their code, and their fields in order.
const payloads = {
  accountOpen: x => [0x01, unhex(x.key), number(1, 1), number(0, 2), number(x.org, 4)], // Ed25519, no roles
  deviceCheckIn: x => [0x12, unhex(x.device), number(x.flags, 1), number(x.minPrice, 8), number(x.hourPrice, 8), number(x.term, 8)],
  deviceCheckOut: x => [0x13, unhex(x.device)],
  ownershipTransfer: x => [0x14, unhex(x.device), unhex(x.prevLink), number(x.to, 8), number(x.price, 8)],
  deviceDescribe: x => [0x19, unhex(x.device), ...deviceDetails(x)],
  deviceClaim: x => [0x1b, unhex(x.deviceKey), unhex(x.model), unhex(x.signature), ...deviceDetails(x)],
  deviceRekey: x => [0x1c, unhex(x.device), unhex(x.key)],
  gatewaySet: x => [0x1a, unhex(x.device), number(x.gateway, 8)],
  auctionBatchOpen: x => [
    0x31, number(1, 1), number(x.payMs ? 2 : 1, 1), // first price, in bond mode or with the whole amount locked
    number(x.maxPrice, 8), number(x.bond ?? 0, 8), number(x.term, 8),
    number(x.commitUntil, 8), number(x.revealUntil, 8), number(x.payMs ?? 0, 4),
    number(x.devices.length, 2), ...x.devices.map(unhex)],
  bidCommit: x => [0x32, unhex(x.auction), x.commitment, number(x.lock, 8)],
  bidReveal: x => [0x33, unhex(x.auction), number(x.amount, 8), x.salt],
  awardPay: x => [0x36, unhex(x.auction), number(x.amount, 8)],
  topicPut: x => [
    0x3a, unhex(x.device), x.topic, number(2, 1), number(x.unitPrice, 8), number(x.unitMs, 8), number(x.minUnits, 2)], // live data
  accessBuy: x => [0x3b, unhex(x.topic), number(x.units, 4), number(x.maxTotal, 8), sized(x.cred)],
  epcisAnchor: x => [
    0x22, number(1, 1), number(2, 1), number(4, 2), number(0, 2), unhex(x.eventHash), new Uint8Array(34), // an object is observed at receiving; contents not listed
    unhex(x.parcel), number(x.readPoint, 8), number(x.eventTime, 8), number(0, 2)],
  shipmentEscrow: x => [0x23, unhex(x.parcel), number(x.consignee, 8), number(x.amount, 8), number(x.deadline, 8), number(x.maxTemp, 2), number(x.penaltyBps, 2)],
  servicePost: x => [
    0x40, x.specHash, number(0, 2), number(x.delayMs, 2), number(x.uptimeBps, 2), number(x.priceMax, 8), // any quality
    number(x.epochMs, 4), number(x.epochs, 4), number(x.mechanism, 1), number(x.trust, 4), number(x.sampleK, 2),
    number(x.minStake, 8), number(x.hystBps, 2), number(x.panelFee, 8), number(x.budget, 8)],
  providerOffer: x => [
    0x41, unhex(x.service), number(x.price, 8), number(x.stake, 8), number(x.q, 2), number(x.ttlEpochs, 4)],
  serviceNotice: x => [0x4a, unhex(x.service)],
  voterLeave: x => [0x4c, unhex(x.service)],
  stakeDeposit: x => [0x48, number(x.amount, 8)],
  channelOpen: x => [ // an offer names the owner from rules version 6, which also records the price
    0x50, ...[x.payee, x.deposit, x.settleMs, ...x.owner ? [x.price] : []].map(n => number(n, 8))],
  channelStartSettle: x => [0x53, unhex(x.channel)],
  sessionReserve: x => [0x61, unhex(x.station), number(x.connector, 1), number(x.revision, 4), number(x.maxCost, 8), number(x.expires, 8)],
  sessionStop: x => [0x63, unhex(x.session), number(x.meterWh, 8), number(x.time, 8), unhex(x.recordHash)],
  energyOrder: x => [0x71, number(x.market, 4), number(x.slot, 8), number(x.side, 1), number(x.wh, 4), number(x.price, 4)],
  coverOpen: x => [0x80, number(x.insured, 8), unhex(x.device), number(x.unit, 2), number(x.threshold, 8), number(x.sum, 8), number(x.minutePrice, 8)],
  coverPay: x => [0x81, unhex(x.cover), number(x.minutes, 4)],
  coverClose: x => [0x82, unhex(x.cover)],
  remoteTransfer: x => [0x91, number(x.chain, 4), unhex(x.key), number(x.amount, 8)],
};

// A Problem is a refusal, in the words of the portal.
export class Problem extends Error {}

export async function get(path) {
  const r = await fetch(path);
  const answer = await r.json();
  if (!r.ok) throw Object.assign(new Problem(answer.detail), { status: r.status });
  return answer;
}

const minute = 60_000;

// sign makes the account's next transaction and its signature. It is valid for a minute, or as many as are given: what a portal holds
// back longer is void.
async function sign(wallet, type, fields, minutes = 1) {
  const [status, rules, account] = await Promise.all([get('/v1/status'), get('/v1/params'), get('/v1/accounts?key=' + wallet.publicKey)]);
  const body = envelope({
    chain: status.chain, sender: account.account, nonce: BigInt(account.nonce) + 1n, validUntil: BigInt(status.time) + BigInt(minutes * minute),
    fee: rules.params.minimum_fee,
  }, type, fields, fairRules(rules.params));
  return { body, account: account.account, signature: await signature(wallet, body) };
}

const pause = seconds => new Promise(done => setTimeout(done, 1000 * seconds));

// deliver sends the same bytes until the result is known: they take effect once, however often they arrive.
async function deliver(bytes, tell) {
  for (;;) {
    let r;
    try {
      r = await fetch('/v1/transactions', { method: 'POST', body: bytes, headers: { 'Content-Type': 'application/octet-stream' } });
    } catch {
      tell('The portal cannot be reached. Your transaction is kept here and sent again.', 'warn');
      await pause(2);
      continue;
    }
    if (r.status === 202 || r.status === 429 || r.status >= 500) {
      tell('Pending. This page keeps checking; you do not need to submit it again.');
      await pause(Number(r.headers.get('Retry-After') ?? 1));
      continue;
    }
    const answer = await r.json();
    if (!r.ok) throw Object.assign(new Problem(answer.detail), { code: answer.code });
    return answer;
  }
}

// once lets one tab at a time send: two would take the same nonce.
const once = act => navigator.locks.request('edgebft-send', act);

// finish forgets a transaction only once its fate is known: after any other error it is sent again later, not made anew.
async function finish(bytes, tell) {
  try {
    const answer = await deliver(bytes, tell);
    await forget('pending');
    return answer;
  } catch (e) {
    if (e instanceof Problem) await forget('pending');
    throw e;
  }
}

// send signs a transaction, and keeps it until it has an answer, even if the page is closed. device, if given, is a
// device's key that signs too.
export const send = (wallet, type, fields, tell, device) => once(async () => {
  const earlier = await load('pending');
  if (earlier) await finish(earlier, tell).catch(() => report('pending', 'An earlier transaction was rejected.', 'error'));
  const made = await sign(wallet, type, fields);
  const signatures = [join(number(0, 1), number(made.account, 8), made.signature)];
  if (device) signatures.push(join(number(3, 1), number(0, 8), await signature(device, made.body)));
  const bytes = join(made.body, number(signatures.length, 1), ...signatures);
  await save('pending', bytes);
  return finish(bytes, tell);
});

// resume sends what was under way when a page was closed. It returns nothing if there was none.
export const resume = tell => once(async () => {
  const bytes = await load('pending');
  return bytes && finish(bytes, tell);
});

const idOf = async body => hex(await crypto.subtle.digest('SHA-256', join(ascii('BFTMKT/txid/v1'), body)));

export async function call(method, path, body, type = 'application/octet-stream') {
  const r = await fetch(path, { method, body, headers: { 'Content-Type': type } });
  const answer = await r.json();
  if (!r.ok) throw Object.assign(new Problem(answer.detail), { status: r.status });
  return Object.assign(answer, { waiting: r.status === 202 });
}

export const ask = (path, question) => call('POST', path, JSON.stringify(question), 'application/json');

// draft signs a transaction that somebody else has to sign, too, and returns the id under which they find it for 10 minutes.
export const draft = (wallet, type, fields) => once(async () => {
  const made = await sign(wallet, type, fields, 10);
  await call('POST', '/v1/drafts', made.body);
  const id = await idOf(made.body);
  await call('PUT', `/v1/drafts/${id}/signatures/sender-${made.account}`, made.signature);
  return id;
});

// signDraft adds a signature, and sends the transaction if nobody else has to sign. It returns whether it was sent.
export async function signDraft(wallet, id, role, x, tell) {
  const body = envelope(x, x.type, x.payload);
  // Whoever signs knows what: these bytes were made here from what was shown, and are the draft's if they have its id.
  if (await idOf(body) !== id) throw new Problem('This draft does not match its ID. It was not signed.');
  const answer = await call('PUT', `/v1/drafts/${id}/signatures/${role}`, await signature(wallet, body));
  if (answer.missing.length) return false;
  await deliver(new Uint8Array(await (await fetch(`/v1/drafts/${id}/transaction`)).arrayBuffer()), tell);
  return true;
}
