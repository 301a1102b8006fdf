// SPDX-License-Identifier: Apache-2.0

// The forms of verified services: a client posts requirements, and a provider stakes and offers.

import { districtIn, startDistrict } from './district.js';
import { own, tokens } from './find.js';
import { fairRules, get, Problem, send } from './send.js';
import { hour, max } from './terms.js';

const sampling = '1', voting = '2', attested = '3', audit = '4';
// The same terms as "portal service post".
const sampleSize = 10, majorityTrust = 2, minIntervals = 4;
// The default limits of "portal provide".
const minDelayMS = 500, maxUptime = 99;
// The ledger's limits on an epoch, in seconds.
const maxEpoch = 4_294_967, maxOpenEpoch = 86_400;

// hiring reports whether the ledger's services can hire devices, and have notice and a quorum.
const hiring = params => Number(params.rules_version) >= 6;
// queueing reports whether services have a hold cost, a bounded epoch and a bounded quorum.
const queueing = params => Number(params.rules_version) >= 7;
// foreign reports whether the form names another owner's device.
const foreign = f => 'foreign' in f.device.selectedOptions[0].dataset;
const hires = f => !f.device.value || foreign(f);
const camerasFirst = (a, b) => !a.camera - !b.camera || a.label.localeCompare(b.label);
const whole = input => BigInt(/^\d+$/.test(input.value) ? input.value : input.valueAsNumber);
const budgetOf = f => (whole(f.price) + whole(f.fee)) * whole(f.epochs);

// holdOf returns the hourly hold cost and its deposit, as the ledger computes them.
function holdOf(f, params) {
  if (!queueing(params)) return { rate: 0n, deposit: 0n };
  const started = (amount, unit) => max(1, (BigInt(amount) + BigInt(unit) - 1n) / BigInt(unit));
  const epoch = 1000n * whole(f.seconds), stakes = started(whole(f.stake), params.stake_ref);
  const life = 2n * whole(f.epochs) * epoch + epoch * BigInt(params.final_tenths) / 10n;
  const rate = BigInt(params.hold_price) * stakes * started(params.tick_period_ms, epoch);
  return { rate, deposit: rate * started(life, hour) };
}

function costText(f, params) {
  const { rate, deposit } = holdOf(f, params);
  const ending = hiring(params) ? 'until the service ends, or you give notice' : 'and cannot be cancelled';
  return `This locks ${tokens(budgetOf(f) + deposit)} ${ending}. ` + (deposit ?
    `That includes a deposit of ${tokens(deposit)} for the hold cost of ${tokens(rate)} per started hour, which is ` +
    'due even without a provider. ' : '') + 'Whatever is not spent is refunded.';
}

function requireBalance(account, amount, remedy) {
  if (amount > BigInt(account.balance)) {
    throw new Problem(`This needs ${tokens(amount)}, but you have ${tokens(account.balance)}. ${remedy}`);
  }
}

// adapt disables the fields that do not apply, and shows the budget.
function adapt(form, params) {
  const f = form.elements, readings = f.resolution.value === '0';
  if (readings) f.mechanism.value = audit;
  f.district.hidden = f.district.disabled = !!f.device.value;
  f.resolution.options[0].disabled = !f.device.value;
  f.quorum.disabled = f.mechanism.value !== voting || !hiring(params);
  f.mechanism.disabled = readings;
  f.delay.disabled = readings || !(Number(params.rules_version) >= 2);
  f.interval.disabled = !fairRules(params);
  f.uptime.disabled = f.mechanism.value === sampling;
  f.auditor.disabled = f.mechanism.value === voting || !fairRules(params);
  document.getElementById('method-help').textContent = f.mechanism.selectedOptions[0].dataset.help;
  document.getElementById('strict-terms').hidden =
    !(!f.delay.disabled && f.delay.valueAsNumber < minDelayMS || !f.uptime.disabled && f.uptime.value > maxUptime);
  f.seconds.max = queueing(params) && (hires(f) || f.mechanism.value === voting) ? maxOpenEpoch : maxEpoch;
  const valid = [f.price, f.fee, f.epochs, f.seconds, f.stake].every(input => input.validity.valid);
  form.querySelector('output').textContent = valid ? costText(f, params) : '';
}

// preparePost fills the form's lists. It returns the reason if the account cannot post.
async function preparePost(form, me) {
  const [{ devices = [], auditors = [], cameras = [], ...available }, { params }] =
    await Promise.all([get('/services/choices?account=' + me.account), get('/v1/params')]);
  if (!devices.length && !hiring(params)) {
    return 'Hiring a camera needs rules version 6. On this ledger, you can post only for a device that you own.';
  }
  const f = form.elements;
  devices.sort(camerasFirst);
  f.device.append(...devices.map(d => new Option(`Your device: ${d.label}`, d.value)));
  if (foreign(f) && devices.some(d => d.value === f.device.value)) {
    const [duplicate] = f.device.selectedOptions;
    duplicate.remove();
    f.device.value = duplicate.value;
  }
  f.auditor.append(...auditors.map(a => new Option(a.label, a.value)));
  for (const option of f.mechanism.options) {
    option.disabled = option.value === voting && available.voters < (hiring(params) ? 2 : 1) ||
      option.value === attested && !available.attested;
    if (option.disabled) option.text += ': not available here';
  }
  f.quorum.max = Math.min(f.quorum.max, available.voters);
  const suggest = () => {
    f.resolution.value = !f.device.value || devices.find(d => d.value === f.device.value)?.camera ? '720' : '0';
  };
  f.device.addEventListener('input', suggest);
  form.addEventListener('input', () => adapt(form, params));
  suggest();
  adapt(form, params);
  startDistrict(form, cameras);
  return '';
}

async function post(form, me, tell) {
  const f = form.elements, mechanism = f.mechanism.value, budget = budgetOf(f);
  if (mechanism !== voting && !f.auditor.value) {
    throw new Problem('There is no auditor outside your organisation. Ask a registrar to admit one.');
  }
  const optional = input => input.disabled || !input.value ? 0 : input.value;
  const hire = hires(f), resolution = Number(f.resolution.value), district = districtIn(f);
  const topic = (f.device.value && f.device.value + '/') + (resolution ? `camera/${resolution}p` : 'sensor/live');
  const terms = {
    mechanism, budget, auditor: optional(f.auditor), priceMax: whole(f.price), panelFee: whole(f.fee),
    delayMs: Number(optional(f.delay)), uptimeBps: Math.round(100 * optional(f.uptime)), minStake: whole(f.stake),
    epochMs: 1000n * whole(f.seconds), epochs: whole(f.epochs), intervalMs: Math.round(1000 * optional(f.interval)),
    trust: mechanism === voting ? majorityTrust : 0, sampleK: mechanism === sampling ? sampleSize : 0,
    specHash: new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(topic))),
  };
  if (terms.epochMs < minIntervals * terms.intervalMs) {
    throw new Problem(`An epoch needs at least ${minIntervals} data intervals to be verified. Lengthen the epoch.`);
  }
  const [account, { params }] = await Promise.all([get('/v1/accounts/' + me.account), get('/v1/params')]);
  const locked = budget + holdOf(f, params).deposit;
  requireBalance(account, locked + BigInt(params.minimum_fee), 'Lower the price or the number of epochs.');
  if (hiring(params)) Object.assign(terms, { hire, resolution, district, quorum: Number(optional(f.quorum)) });
  if (foreign(f)) terms.device = f.device.value;
  const { result } = await send(me.wallet, 'servicePost', { ...terms, hystBps: params.hyst_bps }, tell);
  form.closest('details').open = false;
  form.closest('details').querySelector('summary').focus();
  const { quorum } = await get('/v1/services/' + result.service).catch(() => ({}));
  tell(`Your requirements are posted, with ${tokens(locked)} locked. ` +
    (quorum ? `The ledger recorded a quorum of ${quorum}. ` : '') +
    (terms.device ? 'If the owner accepts, the service begins' : 'The best offer is selected') +
    ` in ${terms.epochMs / 1000n} seconds. `, 'ok');
  document.getElementById('told').append(
    Object.assign(document.createElement('a'), { href: '/services/' + result.service, textContent: 'Open the service' }));
}

// listDevices fills in the account's devices. It returns the reason if the service accepts none.
async function listDevices(form, me) {
  const select = form.elements.device;
  const { devices = [] } = await get(`/services/choices?account=${me.account}&service=${form.dataset.service}`);
  if (!devices.length) return 'You have no device to offer. Register one under “Owners”.';
  if (devices.every(d => d.outside)) return 'None of your devices is in the district of this service.';
  select.append(...devices.sort(camerasFirst).map(d =>
    Object.assign(new Option(d.label + (d.outside ? ': outside the district' : ''), d.value), { disabled: !!d.outside })));
  const showCommand = () => { document.getElementById('offered-device').textContent = select.value; };
  select.addEventListener('input', showCommand);
  showCommand();
  return '';
}

// prepareOffer returns the reason if the account cannot offer.
async function prepareOffer(form, me) {
  const [account, { auditor }] =
    await Promise.all([get('/v1/accounts/' + me.account), get('/v1/services/' + form.dataset.service)]);
  const { owner } = form.dataset;
  if (owner && owner !== String(me.account)) return 'Only the owner of the device can offer.';
  if (!owner && !account.roles?.includes('provider')) {
    return 'Only providers can offer. Ask a registrar for such an account.';
  }
  const related = Number(auditor) && (await get('/v1/accounts/' + auditor)).org === account.org;
  if (related) return 'You cannot offer, because the auditor of this service belongs to your organisation.';
  return form.elements.device && !owner ? listDevices(form, me) : '';
}

// offer deposits the missing stake, but only after checking that the ledger will accept the offer.
async function offer(form, me, tell) {
  const { service } = form.dataset, price = whole(form.elements.price), stake = whole(form.elements.stake);
  const [account, terms, { params }, earlier] = await Promise.all([
    get('/v1/accounts/' + me.account), get('/v1/services/' + service), get('/v1/params'),
    get(`/v1/services/${service}/offers/${me.account}`).catch(e => e.status === 404 ? null : Promise.reject(e)),
  ]);
  const locked = BigInt(earlier?.stake ?? 0), device = form.elements.device?.value;
  if (terms.state === 'ended' || terms.epoch === terms.epochs) throw new Problem('This service has no epochs left.');
  const renewable = form.dataset.queues === 'true';
  if (earlier && (earlier.state === 'leaving' && !renewable || !(Number(params.rules_version) >= 2))) {
    throw new Problem('You can offer again when the stake of your earlier offer has unlocked.');
  }
  if (terms.notice) throw new Problem('The client has given notice, so this service needs no more offers.');
  if (device && earlier && earlier.device !== device) {
    throw new Problem('Your offer names another device. Choose that one, or give notice and wait for your stake.');
  }
  if (stake < locked) throw new Problem(`A stake cannot be lowered. Enter at least ${tokens(locked)}.`);
  const amount = max(0, stake - locked - BigInt(account.freeStake));
  requireBalance(account, amount + BigInt(params.minimum_fee) * (amount ? 2n : 1n), 'Lower the stake or add funds.');
  if (amount) await send(me.wallet, 'stakeDeposit', { amount }, tell);
  const q = Math.max(terms.qMin, terms.uptimeBps);
  await send(me.wallet, 'providerOffer', { service, device, price, stake, q, ttlEpochs: terms.epochs }, tell);
  tell(`You offer ${tokens(price)} per epoch with a stake of ${tokens(stake)}.` +
    (amount ? ` ${tokens(amount)} moved from your balance to your stake.` : ''), 'ok');
}

export async function startServices(attempt, tell) {
  const me = await own();
  if (!me) return;
  const form = document.querySelector('#service-form form');
  const [prepare, submit] = form.dataset.service ? [prepareOffer, offer] : [preparePost, post];
  const obstacle = await prepare(form, me);
  Object.assign(document.getElementById('service-hint'), { textContent: obstacle, hidden: !obstacle });
  form.hidden = !!obstacle;
  form.addEventListener('submit', e => {
    e.preventDefault();
    attempt(form.querySelector('button'), () => submit(form, me, tell));
  });
}
