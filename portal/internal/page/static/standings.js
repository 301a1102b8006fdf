// SPDX-License-Identifier: Apache-2.0

// Charts of the stake and reputation of a service's providers. Their data arrives with each refresh of the page.

import { chart } from './chart.js';

const container = document.getElementById('standings');
const titles = { stake: 'Stake in tokens', reputation: 'Reputation, 0 to 100' };
const colours = 4; // more providers get another pair of charts
let charts = [], drawnNames;

function create(names) {
  container.replaceChildren();
  charts = [];
  for (let first = 0; first < names.length; first += colours) {
    for (const [field, title] of Object.entries(titles)) {
      const card = Object.assign(document.createElement('section'), { className: 'card' });
      const element = Object.assign(document.createElement('div'), { className: field });
      card.append(Object.assign(document.createElement('h2'), { textContent: title }), element);
      container.append(card);
      charts.push({ field, first, plot: chart(element, { series: names.slice(first, first + colours), marked: true }) });
    }
  }
}

const standingAt = (provider, time) => provider.points.findLast(p => p.time <= time);

function draw() {
  const { providers = [], end } = JSON.parse(document.getElementById('live').dataset.standings);
  const names = providers.map(p => p.name);
  if (JSON.stringify(names) !== drawnNames) create(names);
  drawnNames = JSON.stringify(names);
  // A point just before each change makes it a step.
  const changes = providers.flatMap(p => p.points).flatMap(p => [p.time - 1, p.time]);
  const times = [...new Set([...changes, end])].filter(t => t <= end).sort((a, b) => a - b);
  for (const { field, first, plot } of charts) {
    const columns = providers.slice(first, first + colours).map(p => times.map(t => standingAt(p, t)?.[field] ?? null));
    plot.set(times.map(t => t / 1000), ...columns);
  }
  let previous;
  for (const time of times) {
    const active = providers.find(p => standingAt(p, time)?.active) ?? previous;
    if (previous && active !== previous) charts.forEach(c => c.plot.mark(time / 1000, `switch to ${active.name}`));
    previous = active;
  }
}

new MutationObserver(draw).observe(container.parentNode, { subtree: true, attributeFilter: ['data-standings'] });
draw();
