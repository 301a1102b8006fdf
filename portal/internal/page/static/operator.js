// SPDX-License-Identifier: Apache-2.0

// The operator's charts, and the demo's buttons that stop and restart validators.

import { chart } from './chart.js';

const element = id => document.getElementById(id);
element('consensus-charts').hidden = false;
const charts = {
  throughput: chart(element('throughput'), { series: ['Throughput'], unit: 'tx/s', height: 210, marked: true }),
  latency: chart(element('latency'), { series: ['Mean latency'], unit: 'ms', height: 210, marked: true }),
};

async function draw() {
  const { samples, events } = await (await fetch('/operator/history')).json();
  for (const [name, c] of Object.entries(charts)) {
    const points = (samples ?? []).filter(s => s[name] !== null);
    c.setMarks(events ?? []); // a step of the portal's clock changes the times of earlier events
    c.set(points.map(s => s.time), points.map(s => Math.round(10 * s[name]) / 10));
  }
}

async function poll() {
  element('consensus-offline').hidden = document.hidden || await draw().then(() => true, () => false);
  setTimeout(poll, 1000);
}
poll();

document.addEventListener('submit', async event => {
  if (!event.target.matches('.validator-control')) return;
  event.preventDefault();
  const notice = element('consensus-error'), button = event.target.querySelector('button');
  notice.hidden = true;
  button.textContent = 'Wait…'; // until the next refresh
  try {
    const response = await fetch(event.target.action, { method: 'POST' });
    if (!response.ok) throw new Error(await response.text());
  } catch (error) {
    Object.assign(notice, { hidden: false, textContent: `The request failed: ${error.message}` });
  }
});
