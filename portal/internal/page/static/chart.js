// SPDX-License-Identifier: Apache-2.0

// Time series charts in the page's colours, drawn by uPlot. The library is large: import this module only on pages
// that draw a chart, and keep the chart's element outside the part that htmx replaces.

import uPlot from './uPlot.esm.js';

document.head.append(Object.assign(document.createElement('link'), { rel: 'stylesheet', href: '/static/chart.css' }));

const maxPoints = 1200, maxMarks = 64, labelRows = 2, labelHeight = 14;
const font = scale => `${12 * scale}px system-ui, sans-serif`;
const numbers = new Intl.NumberFormat('en', {
  maximumSignificantDigits: 3, maximumFractionDigits: 2, roundingPriority: 'morePrecision',
});

// quantity formats a value with its unit.
export const quantity = (value, unit = '') => `${numbers.format(value)} ${unit}`.trim();

// clock formats a local time as precisely as a step in seconds requires.
function clock(time, step) {
  const format = step >= 86_400 ? { day: 'numeric', month: 'short' } : { timeStyle: step < 60 ? 'medium' : 'short' };
  return new Date(1000 * time).toLocaleString('en-GB', format);
}

// colourOf resolves a CSS variable, which a canvas cannot do.
function colourOf(element, name) {
  element.style.outlineColor = `var(--${name}, gray)`;
  return getComputedStyle(element).outlineColor || 'gray';
}

// drawMarks writes the labels in rows above the plot, so that they cover no curve. Where space is short, the older
// marks have no label.
function drawMarks(plot, marks, colour) {
  const { ctx, bbox } = plot, px = uPlot.pxRatio;
  const free = Array(labelRows).fill(ctx.canvas.width); // each row is empty to the left of this
  ctx.save();
  Object.assign(ctx, {
    strokeStyle: colour, fillStyle: colour, lineWidth: px, font: font(px), textBaseline: 'bottom', textAlign: 'left',
  });
  ctx.setLineDash([4 * px, 4 * px]);
  for (const { time, label } of [...marks].sort((a, b) => b.time - a.time)) {
    if (time < plot.scales.x.min || time > plot.scales.x.max) continue;
    const x = plot.valToPos(time, 'x', true), width = Math.min(Math.ceil(ctx.measureText(label).width), bbox.width);
    ctx.stroke(new Path2D(`M${x} ${bbox.top}v${bbox.height}`));
    const left = Math.max(bbox.left, Math.min(x - width / 2, ctx.canvas.width - width));
    const row = free.findIndex(end => left + width <= end);
    if (row < 0) continue;
    ctx.fillText(label, left, bbox.top - (3 + row * labelHeight) * px, width);
    free[row] = left - 8 * px;
  }
  ctx.restore();
}

// chart draws into an element. Times are ascending Unix seconds; a null value is a gap. push keeps the latest points.
// marked reserves space for the labels of marks.
export function chart(element, { series, unit = '', height = 200, marked = false }) {
  let data = [[], ...series.map(() => [])], marks = [];
  const colour = name => () => colourOf(element, name);
  const paint = i => `series-${i % 4 + 1}`;
  const axis = { font: font(1), stroke: colour('muted'), ticks: { show: false } };
  // The legend shows the point under the cursor, or else the latest one.
  const legend = format => (_, value, column, index) => {
    const shown = index === null ? data[column].at(-1) : value;
    return Number.isFinite(shown) ? format(shown) : '–';
  };
  element.classList.add('chart');
  element.setAttribute('role', 'img');
  element.replaceChildren();
  const plot = new uPlot({
    width: element.clientWidth || 240, height, padding: [marked ? 4 + labelRows * labelHeight : 10, 26, 0, 0],
    cursor: { y: false, drag: { x: false } },
    legend: { markers: { width: 0, fill: (_, i) => `var(--${paint(i - 1)})` } },
    scales: { x: { range: () => data[0].length ? [Math.min(data[0][0], data[0].at(-1) - 10), data[0].at(-1)] : [null, null] } },
    series: [{ label: 'Time', value: legend(t => clock(t, 1)) }, ...series.map((label, i) => ({
      label, width: 2, stroke: colour(paint(i)), value: legend(v => quantity(v, unit)),
      fill: series.length > 1 ? undefined : () => `color-mix(in srgb, ${colourOf(element, paint(i))} 12%, transparent)`,
      points: { size: 5, space: 30, fill: colour(paint(i)) },
    }))],
    axes: [{
      ...axis, size: 32, gap: 9, space: 80, grid: { show: false },
      values: (...[, ticks, , , step]) => ticks.map(t => Number.isInteger(t) ? clock(t, step) : ''),
    }, {
      ...axis, grid: { stroke: colour('line'), width: 1 },
      values: (_, ticks) => ticks.map(v => quantity(v, unit.length <= 4 ? unit : '')),
      size: (_, labels) => Math.min(120, 14 + 7 * Math.max(3, ...(labels ?? []).map(l => l.length))),
    }],
    hooks: { draw: [p => drawMarks(p, marks, colourOf(element, 'warn'))] },
  }, data, element);

  // update draws at most ten times a second, however fast the points arrive.
  let timer;
  const update = () => { timer ??= setTimeout(draw, 100); };
  function draw() {
    timer = null;
    plot.setData(data);
    plot.setLegend({ idx: plot.cursor.idx ?? null });
    element.dataset.points = data[0].length;
    const latest = series.map((label, i) => `${label} ${legend(v => quantity(v, unit))(plot, null, i + 1, null)}`);
    element.setAttribute('aria-label', `Chart over time. Latest: ${latest.join(', ')}`);
  }
  new ResizeObserver(() => requestAnimationFrame(() => {
    const width = element.clientWidth;
    if (width && width !== plot.width) plot.setSize({ width, height });
  })).observe(element);
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', update);
  draw();
  return {
    set(...columns) {
      data = columns.map(column => [...column]);
      draw();
    },
    push(...point) {
      data = data.map((column, i) => [...column.slice(1 - maxPoints), point[i] ?? null]);
      update();
    },
    setMarks(list) {
      marks = list.slice(-maxMarks);
      update();
    },
    mark(time, label) {
      if (!marks.some(m => m.time === time && m.label === label)) marks = [...marks.slice(1 - maxMarks), { time, label }];
      update();
    },
  };
}
