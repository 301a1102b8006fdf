// SPDX-License-Identifier: Apache-2.0

// Everything that an account bought or won, rebuilt from its grants: live chart, CSV and MQTT login.

import { chart, quantity } from './chart.js';
import { isOwnBroker, passwordOf } from './credentials.js';
import { csvLine, saveCSV } from './csv.js';
import { brokerIn, own, thingOf } from './find.js';
import { grantsOf, topicID } from './grants.js';
import { get } from './send.js';
import { moment } from './terms.js';
import { maxWatched, watch } from './watch.js';

const maxRecorded = 16 << 20; // characters of CSV per purchase
const cards = new Map(); // by the object of the grant; they outlive a refresh, with their readings
let holder, watched = [];

// patiently waits out the portal's rate limit, which a long list of purchases can reach.
const patiently = read => read().catch(async e => {
  if (e.status !== 429) throw e;
  await new Promise(done => setTimeout(done, 1000));
  return patiently(read);
});

class Card {
  element = document.getElementById('purchase').content.firstElementChild.cloneNode(true);
  lines = [];
  size = 0;

  constructor(device) {
    this.device = device;
    this.fill({ title: 'Device ' + device.slice(0, 8) });
    this.part('title').href = '/devices/' + device;
    this.part('save').onclick = () => saveCSV(`readings-${device.slice(0, 8)}.csv`, ['time,device,value\n', ...this.lines]);
  }

  part(name) { return this.element.querySelector('.' + name); }

  fill(texts) {
    for (const [name, text] of Object.entries(texts)) this.part(name).textContent = text;
  }

  setState(state, tone = '', note = '') {
    this.part('state').className = `state badge ${tone}`;
    this.part('watch').hidden = state !== 'paused';
    this.fill({ state, note });
  }

  async describe(me, grant) {
    const { status } = me, running = BigInt(grant.end) > BigInt(status.time) + BigInt(status.behind ?? 0) - BigInt(status.stalled ?? 0);
    this.fill({
      term: `${grant.purchase ? 'Bought' : 'Won at auction'} · until ${moment(status, grant.end)}`,
    });
    const thing = await patiently(() => thingOf(this.device)), broker = brokerIn(thing);
    if (thing?.title) this.fill({ title: thing.title.slice(0, 80) });
    this.part('login').hidden = !running;
    this.streams = running && (!broker || !status.broker || isOwnBroker(status, broker));
    if (!running) return this.setState('expired');
    let topic = grant.purchase ? 'ask the owner' : this.device + '/sensor/live';
    for (const p of Object.values(thing?.properties ?? {})) {
      for (const filter of (p.forms ?? []).map(f => String(f['mqv:filter']))) {
        if (filter !== topic && await topicID(status, this.device, filter.slice(33)) !== grant.object) continue;
        [topic, this.label, this.unit] = [filter, p.title?.slice(0, 40), p.unit?.slice(0, 20)];
      }
    }
    // A seller could collect passwords by naming this broker's key with another address.
    const server = broker && isOwnBroker(status, broker) ? status.broker.address : broker?.server ?? 'ask the owner';
    const password = await passwordOf(me, broker, grant) ?? 'ask the owner';
    this.fill({ server, topic, user: me.account, password, unit: this.unit ?? '' });
    if (!this.streams) this.setState('MQTT only', 'warn', 'This device publishes to another broker. Use its portal.');
  }

  add(text) {
    const now = new Date(), value = text.trim() ? Number(text) : NaN, numeric = Number.isFinite(value);
    this.lines.push(csvLine([now.toISOString(), this.device, text]));
    for (this.size += this.lines.at(-1).length; this.size > maxRecorded;) this.size -= this.lines.shift().length;
    if (numeric) {
      this.plot ??= chart(this.part('plot'), { series: [this.label ?? 'Reading'], unit: this.unit, height: 170 });
      this.plot.push(now / 1000, value);
    }
    this.fill({ live: numeric ? quantity(value) : text.slice(0, 40), count: `Recorded: ${quantity(this.lines.length)}` });
    this.part('save').disabled = false;
    this.setState('live', 'ok');
  }
}

// follow streams the first purchases of a list, and offers a button for each of the others.
function follow(me, objects) {
  const all = [...new Set(objects)].filter(object => cards.get(object).streams);
  watched = all.slice(0, maxWatched);
  for (const object of all) {
    cards.get(object).setState(watched.includes(object) ? 'waiting for a reading' : 'paused');
    cards.get(object).part('watch').onclick = () => follow(me, [object, ...all]);
  }
  const setStates = (...state) => watched.map(o => cards.get(o)).forEach(c => c.streams && c.setState(...state));
  watch(me?.wallet, watched, {
    onOpen: () => setStates('waiting for a reading'),
    onError: text => setStates('disconnected', 'bad', text),
    onEvent({ object, value, ended }) {
      const card = cards.get(object);
      if (!ended) return card.add(value);
      card.streams = false;
      card.setState('expired');
    },
  });
}

async function refresh() {
  const section = document.getElementById('bought'), list = document.getElementById('passwords');
  const me = await own(), only = section.dataset.device;
  if (holder !== me?.account) {
    holder = me?.account;
    follow(me, []);
    cards.clear();
    list.replaceChildren();
  }
  if (!me) return;
  me.status = await get('/v1/status');
  const topics = only && (await get(`/v1/devices/${only}/topics?limit=500`)).items.map(t => t.topic);
  const grants = (await grantsOf(me.account)).filter(g => !only || g.object === only || topics.includes(g.object));
  section.hidden = !!only && !grants.length;
  section.querySelector('.empty').hidden = grants.length > 0;
  let changed = false;
  for (const grant of grants.sort((a, b) => b.end - a.end)) {
    const { object } = grant, version = grant.end + me.wallet.publicKey;
    if (!cards.has(object)) {
      cards.set(object, new Card(grant.purchase ? (await patiently(() => get('/v1/topics/' + object))).device : object));
    }
    const card = cards.get(object);
    if (card.version !== version) {
      changed = true;
      await card.describe(me, grant).then(() => { card.version = version; }, e => card.setState('error', 'bad', e.message));
    }
    if (!card.element.isConnected) list.append(card.element);
  }
  if (changed) follow(me, grants.map(g => g.object));
}

let refreshing = Promise.resolve();

// showPurchases updates the section #bought. Calls run in sequence.
export const showPurchases = () => refreshing = refreshing.then(refresh, refresh);
