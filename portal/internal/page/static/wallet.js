// SPDX-License-Identifier: Apache-2.0

// What people do with their keys on the pages: /wallet has the key, the page of a device sells access.

import { placeBids, showBids, startBids } from './bids.js';
import { credential } from './credentials.js';
import { accountOf, brokerOf } from './find.js';
import { checkOverlap } from './grants.js';
import { accept, enter, invitationIn } from './join.js';
import { forget, keep, load, newSeed, save } from './keys.js';
import { clearReports, report, tell } from './messages.js';
import { showDraft, startOwner } from './owner.js';
import { get, Problem, resume, send } from './send.js';
import { confirmWarnings, moment } from './terms.js';
import { startTrade } from './trade.js';
import { day, fingerprint, startBadge, startChecks } from './verify.js';

const find = id => document.getElementById(id);
const show = (id, on = true) => { find(id).hidden = !on; };

// attempt runs what a click asks for, with the button off meanwhile, and says what went wrong.
async function attempt(button, act) {
  button.disabled = true;
  clearReports();
  try {
    await act();
  } catch (e) {
    tell(e instanceof Problem ? e.message : `That did not work: ${e.message}`, 'error');
    if (!(e instanceof Problem)) console.error(e);
  } finally {
    button.disabled = false;
  }
}

const grouped = n => BigInt(n).toLocaleString('en');

// The charts are loaded only on pages that show purchases.
const showPurchases = async () => (await import('./purchases.js')).showPurchases();

async function showTrusted() {
  const known = await load('trusted');
  show('known', !!known);
  if (!known) return;
  find('known-genesis').textContent = fingerprint(known.fingerprint ?? known.genesis);
  find('known-since').textContent = day(known.since);
}

async function showWallet() {
  await showTrusted();
  const wallet = await load('key');
  show('without', !wallet);
  show('with', !!wallet);
  if (!wallet) return showPurchases(); // ends the streams
  find('public').textContent = wallet.publicKey;
  const account = await accountOf(wallet.publicKey);
  show('open', !!account);
  show('closed', !account);
  if (!account) return;
  find('number').textContent = account.account;
  find('number').href = '/owner?account=' + account.account;
  find('balance').textContent = grouped(account.balance);
  await showBids();
  await showPurchases();
  await (await import('./name.js')).showName(find('naming'), { wallet, account: account.account }, attempt, tell);
}

// enterWith opens an account with an invitation, or the number of a draft.
async function enterWith(text) {
  const wallet = await load('key');
  const code = invitationIn(text);
  const [draft] = text.toLowerCase().match(/[0-9a-f]{64}/) ?? [];
  if (code) tell(await accept(wallet, code, tell));
  else if (!draft) throw new Problem('That is not a valid invitation: copy all of it, or the whole link.');
  else tell(await enter(wallet, draft, tell) ? 'Welcome: your account is open.' : 'Signed. The registrar has to sign, too; then load this page again.');
  await forget('invitation');
  await showWallet();
}

// takeInvitation keeps the one in the address until it is used, and takes it out of there.
async function takeInvitation() {
  const code = invitationIn(location.hash);
  if (code) {
    await save('invitation', code);
    history.replaceState(null, '', location.pathname);
    if (!await load('key')) tell('You are invited. Create a key to open your account.');
  }
  find('draft').value = await load('invitation') ?? '';
}

function startWallet() {
  find('make').addEventListener('click', e => attempt(e.target, async () => {
    const seed = newSeed();
    find('seed').textContent = seed;
    find('file').href = URL.createObjectURL(new Blob([seed + '\n'], { type: 'text/plain' }));
    show('without', false);
    show('fresh');
    tell('Here is your new key. Save it before you continue.');
    find('seed').focus();
  }));
  find('kept').addEventListener('click', e => attempt(e.target, async () => {
    await keep(find('seed').textContent);
    find('seed').textContent = '';
    URL.revokeObjectURL(find('file').href);
    show('fresh', false);
    tell('This browser has your key now.');
    await showWallet();
    if (find('draft').value) await enterWith(find('draft').value);
  }));
  find('restore').addEventListener('submit', e => {
    e.preventDefault();
    attempt(e.submitter ?? e.target.querySelector('button'), async () => {
      const file = find('from-file').files[0];
      const seed = (file ? await file.text() : find('from-text').value).trim().toLowerCase();
      if (!/^[0-9a-f]{64}$/.test(seed)) throw new Problem('That is not a valid key: a key is 64 digits and letters from a to f.');
      await keep(seed);
      e.target.reset();
      tell('This browser has your key now.');
      await showWallet();
    });
  });
  find('enter').addEventListener('submit', e => {
    e.preventDefault();
    attempt(e.target.querySelector('button'), () => enterWith(find('draft').value));
  });
  find('distrust').addEventListener('click', e => attempt(e.target, async () => {
    await forget('trusted');
    tell('The trusted fingerprint was cleared. A new one is saved when you next view a device.');
    await showTrusted();
  }));
  find('remove').addEventListener('click', e => attempt(e.target, async () => {
    if (!confirm('Without your saved key you lose this account and its money for ever, and bids that are not revealed yet are lost in any case. Do you have the key?')) return;
    await forget('key');
    await forget('bought');
    await forget('bids');
    tell('This browser has no key any more.');
    await showWallet();
  }));
}

async function buy(form) {
  const { topic, device, title, price, unitMs, payee } = form.dataset;
  const units = form.elements.units.value;
  const wallet = await load('key');
  const account = wallet && await accountOf(wallet.publicKey);
  if (!account) throw new Problem('You need an account to buy: open “My account” above.');
  const overlap = await checkOverlap(account.account, device, BigInt(unitMs) * BigInt(units), topic);
  confirmWarnings(title, find('live'));
  const [status, broker] = await Promise.all([get('/v1/status'), brokerOf(device)]);
  const cred = await credential({ wallet, account: account.account, status }, broker, topic);
  tell('Buying …');
  await send(wallet, 'accessBuy', { topic, units, maxTotal: BigInt(price) * BigInt(units), cred, unitMs, payee }, tell);
  const grant = await get(`/v1/grants/${topic}/${account.account}`);
  tell(`You have access until ${moment(status, grant.end)}. ${overlap} ` +
    (broker ? 'The readings appear here and in “My account”.' : 'The device names no broker: ask its owner how to get the data.'), 'ok');
  await showPurchases();
}

function startForms() {
  for (const form of document.querySelectorAll('form.buy[data-topic]')) {
    const total = () => {
      const n = form.elements.units;
      form.querySelector('output').textContent = n.validity.valid && n.value ? `${grouped(BigInt(form.dataset.price) * BigInt(n.value))} tokens` : '–';
    };
    form.addEventListener('input', total);
    total();
    form.hidden = false;
    form.addEventListener('submit', e => {
      e.preventDefault();
      attempt(form.querySelector('button'), () => buy(form));
    });
  }
}

async function showOffer() {
  show('offer', false);
  const [, id] = location.hash.match(/^#draft=([0-9a-f]{64})$/) ?? [];
  if (!id) return;
  tell('');
  await showDraft(find('offer'), id, attempt, tell).catch(e => tell(e.message, 'error'));
}

async function start() {
  // An unrevealed bid is fined, so this runs on every page and before anything that can fail.
  if (window.isSecureContext) startBids(() => find('make') && showWallet());
  if (!find('told') && !find('yours')) return;
  if (!window.isSecureContext) {
    tell('Browsers only store keys for secure pages. Open this page over HTTPS or on localhost.', 'warn');
    return;
  }
  if (find('make')) {
    startWallet();
    await takeInvitation();
    await showWallet();
    let shown = showOffer(); // in sequence, so that the button signs the offer that is shown
    window.addEventListener('hashchange', () => {
      if (location.hash.startsWith('#draft=')) shown = shown.then(showOffer);
    });
    await shown;
  }
  startForms();
  if (find('my-channels')) await (await import('./channels.js')).startChannels(attempt, tell);
  if (find('service-form')) await (await import('./services.js')).startServices(attempt, tell);
  if (find('notice')) await (await import('./notice.js')).startNotice(attempt, tell);
  if (find('frames')) await (await import('./images.js')).startImages();
  if (find('keyless')) await startTrade(attempt, tell);
  if (find('own') || find('yours')) await startOwner(find('own'), attempt, tell);
  if (!('unproven' in document.body.dataset)) { // otherwise there is nothing to check by
    if (find('badge')) startBadge(find('badge'));
    if (document.querySelector('#live')) startChecks(find('live'));
  }
  const batch = find('batch');
  if (batch && await load('key')) {
    document.documentElement.classList.add('bidding');
    batch.hidden = false;
    batch.querySelector('details').open = matchMedia('(min-width: 60rem)').matches;
    document.addEventListener('input', ({ target }) => { // the first digit makes the panel sticky
      const overlap = target.getBoundingClientRect().bottom + 16 - batch.getBoundingClientRect().top;
      if (target.matches('.bid input') && overlap > 0) scrollBy(0, overlap);
    });
    batch.addEventListener('submit', e => {
      e.preventDefault();
      attempt(batch.querySelector('button'), () => placeBids(batch, tell));
    });
  }
  const pending = (text, kind) => report('pending', text, kind);
  const completed = await resume(pending).catch(e => pending(e.message, 'error'));
  if (completed) pending('Your pending transaction has completed.');
  if (find('bought')) await showPurchases();
}

start().catch(e => report('start', e.message, 'error'));
