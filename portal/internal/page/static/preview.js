// SPDX-License-Identifier: Apache-2.0

// The chart of a device's free means. htmx refreshes its data in #means.

import { chart } from './chart.js';

const element = document.getElementById('free-chart');
let plot, shown;

function draw() {
  const { series, label, unit } = document.getElementById('means').dataset;
  if (!series || series === shown) return;
  shown = series;
  const points = series.trim().split(' ').map(point => point.split(',').map(Number));
  plot ??= chart(element, { series: [label || 'Mean'], unit, height: 200 });
  plot.set(points.map(p => p[0]), points.map(p => p[1]));
}

new MutationObserver(draw).observe(document.getElementById('live'), { subtree: true, childList: true, attributes: true });
draw();
