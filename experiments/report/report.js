// SPDX-License-Identifier: Apache-2.0
"use strict";
(function () {
  const ns = "http://www.w3.org/2000/svg";

  // Every figure: read-out of the nearest point, its series marked, zoom by wheel
  // or dragging, and copying the plotted points.
  document.querySelectorAll("figure").forEach(function (fig) {
    const svg = fig.querySelector("svg.figure");
    const block = fig.querySelector("script.block");
    if (!svg || !block) return;
    const data = JSON.parse(block.textContent);
    const plot = fig.querySelector(".plot");
    const home = [0, 0, data.width, data.height];
    let box = home.slice();
    let told = -1;
    const tip = document.createElement("div");
    tip.className = "tip";
    tip.hidden = true;
    tip.setAttribute("role", "status");
    svg.tabIndex = 0;
    plot.appendChild(tip);
    const marks = document.createElementNS(ns, "g");
    svg.appendChild(marks);

    function show(next) {
      next[0] = Math.max(0, Math.min(next[0], home[2] - next[2]));
      next[1] = Math.max(0, Math.min(next[1], home[3] - next[3]));
      box = next;
      svg.setAttribute("viewBox", box.join(" "));
    }
    show(home.slice());

    function at(ev) {
      const r = svg.getBoundingClientRect();
      return { x: box[0] + (ev.clientX - r.left) / r.width * box[2], y: box[1] + (ev.clientY - r.top) / r.height * box[3] };
    }
    function clear() {
      tip.hidden = true;
      while (marks.firstChild) marks.removeChild(marks.firstChild);
    }
    function circle(p, r, width) {
      const c = document.createElementNS(ns, "circle");
      c.setAttribute("cx", p.x);
      c.setAttribute("cy", p.y);
      c.setAttribute("r", r);
      c.setAttribute("fill", "none");
      c.setAttribute("stroke", "#000");
      c.setAttribute("stroke-width", width);
      marks.appendChild(c);
    }
    function point(ev) {
      clear();
      const m = at(ev);
      let best = null;
      let dist = 14 * box[2] / home[2];
      data.points.forEach(function (p) {
        const d = Math.hypot(p.x - m.x, p.y - m.y);
        if (d < dist) { dist = d; best = p; }
      });
      if (!best) return;
      const r = plot.getBoundingClientRect();
      tell(best, ev.clientX - r.left, ev.clientY - r.top);
    }
    // tell marks a point and its series, and says beside x and y what it is.
    function tell(best, x, y) {
      clear();
      told = data.points.indexOf(best);
      const scale = box[2] / home[2];
      data.points.forEach(function (p) {
        if (p.s === best.s && data.points.length < 200) circle(p, 3.2 * scale, 0.35 * scale);
      });
      circle(best, 4.4 * scale, 0.9 * scale);
      tip.textContent = (best.s ? best.s + "\n" : "") + best.t;
      tip.hidden = false;
      const width = plot.getBoundingClientRect().width;
      x += 14;
      if (x + tip.offsetWidth > width) x = Math.max(0, x - tip.offsetWidth - 28);
      tip.style.left = x + "px";
      tip.style.top = y + 14 + "px";
    }
    // step goes from point to point without a mouse.
    function step(by) {
      if (!data.points.length) return;
      const next = data.points[Math.max(0, Math.min(data.points.length - 1, told + by))], r = svg.getBoundingClientRect();
      if (next.x < box[0] || next.y < box[1] || next.x > box[0] + box[2] || next.y > box[1] + box[3]) show(home.slice());
      tell(next, (next.x - box[0]) / box[2] * r.width, (next.y - box[1]) / box[3] * r.height);
    }
    // zoom looks closer by a factor, at the point that was told last.
    function zoom(by) {
      const p = data.points[told] || { x: home[2] / 2, y: home[3] / 2 }, w = Math.max(home[2] / 20, box[2] / by);
      clear();
      if (w >= home[2]) { show(home.slice()); return; }
      show([p.x - w / 2, p.y - w / home[2] * home[3] / 2, w, w / home[2] * home[3]]);
    }
    svg.addEventListener("keydown", function (ev) {
      if (ev.ctrlKey || ev.metaKey || ev.altKey) return;
      switch (ev.key) {
      case "ArrowRight": case "ArrowDown": step(1); break;
      case "ArrowLeft": case "ArrowUp": step(-1); break;
      case "+": zoom(1.6); break;
      case "-": zoom(1 / 1.6); break;
      case "Escape": clear(); show(home.slice()); break;
      default: return;
      }
      ev.preventDefault();
    });
    svg.addEventListener("blur", clear);
    let drag = null;
    svg.addEventListener("pointermove", function (ev) {
      if (!drag) { point(ev); return; }
      const r = svg.getBoundingClientRect();
      show([drag.box[0] - (ev.clientX - drag.x) / r.width * box[2], drag.box[1] - (ev.clientY - drag.y) / r.height * box[3], box[2], box[3]]);
    });
    svg.addEventListener("pointerleave", clear);
    svg.addEventListener("pointerdown", function (ev) {
      if (box[2] === home[2]) return;
      drag = { x: ev.clientX, y: ev.clientY, box: box.slice() };
      svg.setPointerCapture(ev.pointerId);
      clear();
    });
    svg.addEventListener("pointerup", function () { drag = null; });
    svg.addEventListener("wheel", function (ev) {
      if (!ev.ctrlKey && !ev.shiftKey) return;
      ev.preventDefault();
      const m = at(ev);
      let k = ev.deltaY + ev.deltaX > 0 ? 1.25 : 0.8;
      const w = Math.min(home[2], Math.max(home[2] / 20, box[2] * k));
      k = w / box[2];
      if (w === home[2]) { show(home.slice()); return; }
      show([m.x - (m.x - box[0]) * k, m.y - (m.y - box[1]) * k, w, box[3] * k]);
    }, { passive: false });
    svg.addEventListener("dblclick", function (ev) {
      const m = at(ev);
      if (box[2] < home[2] / 4) { show(home.slice()); return; }
      show([m.x - box[2] / 4, m.y - box[3] / 4, box[2] / 2, box[3] / 2]);
    });
    fig.querySelector(".reset").addEventListener("click", function () { show(home.slice()); });
    fig.querySelector(".copy").addEventListener("click", function (ev) {
      const text = fig.querySelector(".csv").textContent, button = ev.target;
      function done(ok) {
        button.textContent = ok ? "Copied" : "Select it below";
        if (!ok) fig.querySelector("details").open = true;
      }
      if (navigator.clipboard) {
        navigator.clipboard.writeText(text).then(function () { done(true); }, function () { done(false); });
      } else {
        done(false);
      }
    });
  });

  // Tables are sorted by a click on a header: by number where all cells begin
  // with one, otherwise by text.
  document.querySelectorAll("table.sortable").forEach(function (table) {
    table.classList.add("live");
    const heads = table.tHead.rows[0].cells;
    Array.prototype.forEach.call(heads, function (th, col) {
      th.tabIndex = 0;
      function sort() {
        const down = th.classList.contains("up");
        Array.prototype.forEach.call(heads, function (h) { h.classList.remove("up", "down"); h.removeAttribute("aria-sort"); });
        th.classList.add(down ? "down" : "up");
        th.setAttribute("aria-sort", down ? "descending" : "ascending");
        const body = table.tBodies[0], rows = Array.prototype.slice.call(body.rows);
        const unit = { k: 1e3, M: 1e6 };
        function value(row) {
          const text = row.cells[col].textContent.trim(), m = /^(-?\d+(?:\.\d+)?)([kM])?/.exec(text);
          return { text: text, number: m && !/^[0-9a-f]{12,}$/.test(text) ? parseFloat(m[1]) * (unit[m[2]] || 1) : text === "-" ? -Infinity : NaN };
        }
        const keyed = rows.map(function (row, i) { return { row: row, i: i, v: value(row) }; });
        const numeric = keyed.every(function (k) { return !isNaN(k.v.number); });
        keyed.sort(function (a, b) {
          let d = numeric ? a.v.number - b.v.number : a.v.text.localeCompare(b.v.text);
          if (isNaN(d)) d = 0;
          return (down ? -d : d) || a.i - b.i;
        });
        keyed.forEach(function (k) { body.appendChild(k.row); });
      }
      th.addEventListener("click", sort);
      th.addEventListener("keydown", function (ev) {
        if (ev.key !== "Enter" && ev.key !== " ") return;
        ev.preventDefault();
        sort();
      });
    });
  });
})();
