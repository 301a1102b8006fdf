// SPDX-License-Identifier: Apache-2.0

// The district in the form for a new service. Cameras are pairs of latitude and longitude, in 1/1000 degree.

import { Problem } from './send.js';

const edges = ['minLat', 'minLon', 'maxLat', 'maxLon'];

// districtIn returns the edges in 1/1000 degree, or undefined for anywhere.
export function districtIn(f) {
  if (f.district.disabled || edges.every(name => !f[name].value)) return undefined;
  if (edges.some(name => !f[name].value)) throw new Problem('Enter all four edges of the district, or none.');
  const d = Object.fromEntries(edges.map(name => [name, Math.round(1000 * f[name].value)]));
  if (d.minLat > d.maxLat || d.minLon > d.maxLon) {
    throw new Problem('The district is empty: South must not exceed North, and West must not exceed East.');
  }
  return d;
}

function describe(f, cameras) {
  try {
    const d = districtIn(f);
    if (!d) return `Providers' cameras on this marketplace: ${cameras.length}. Leave the edges empty to accept any.`;
    const inside = cameras.filter(([lat, lon]) => d.minLat <= lat && lat <= d.maxLat && d.minLon <= lon && lon <= d.maxLon);
    return `Providers' cameras in this district: ${inside.length} of ${cameras.length}.`;
  } catch (e) {
    return e.message;
  }
}

export function startDistrict(form, cameras) {
  const f = form.elements, located = cameras.filter(place => place.some(Boolean));
  const update = () => { document.getElementById('district-help').textContent = describe(f, cameras); };
  f.fit.hidden = !located.length;
  f.fit.addEventListener('click', () => {
    edges.forEach((name, i) => { f[name].value = (i < 2 ? Math.min : Math.max)(...located.map(p => p[i % 2])) / 1000; });
    update();
  });
  form.addEventListener('input', update);
  update();
}
