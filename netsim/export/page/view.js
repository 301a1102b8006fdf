// SPDX-License-Identifier: Apache-2.0
"use strict";
(function () {
  // ---- Reading. Each block holds a trace, a JSON object per line.

  function group(id) { return id >= 1 << 30 ? 2 : id >= 1 << 20 ? 0 : 1; } // clients, replicas, agents

  function read(block) {
    const run = { title: "", nodes: [], arrows: [], marks: [], faults: [], lines: [], omitted: 0, idle: 0, from: Infinity, to: 0 };
    const sends = {};
    const byID = {};
    let step = null;
    function column(id) {
      if (byID[id] !== undefined) return byID[id];
      for (let i = 0; i < run.nodes.length; i++) {
        const n = run.nodes[i];
        if (id >= n.id && id < n.id + (n.clients || 1)) return byID[id] = i;
      }
      run.nodes.push({ id: id, name: "node-" + id });
      return byID[id] = run.nodes.length - 1;
    }
    block.textContent.split("\n").forEach(function (line) {
      if (!line) return;
      const r = JSON.parse(line);
      if (r.format) { run.title = r.title; return; }
      if (r.nodes) { run.nodes = r.nodes.sort(function (a, b) { return group(a.id) - group(b.id) || a.id - b.id; }); return; }
      if (r.end === true) { run.omitted = r.omitted; return; }
      run.lines.push(line);
      run.from = Math.min(run.from, r.t);
      run.to = Math.max(run.to, r.end || r.t);
      switch (r.kind) {
      case "send":
        const mine = step && step.t === r.t && step.node === r.node;
        sends[r.msg] = { from: column(r.node), t: mine ? step.end || r.t : r.t, r: r, cause: mine ? step.arrow : null };
        break;
      case "message": case "reject": case "drop":
        const s = r.msg && sends[r.msg], a = { to: column(r.node), t1: r.t, r: r, s: s ? s.r : null, type: r.type, cause: s ? s.cause : null };
        if (r.peer !== undefined) {
          a.from = s ? s.from : column(r.peer);
          a.t0 = s ? Math.min(s.t, r.t) : r.t;
          run.arrows.push(a);
        }
        if (r.kind !== "drop") step = { t: r.t, end: r.end, node: r.node, arrow: a };
        break;
      case "event":
        run.marks.push({ at: column(r.node), t: r.t, r: r, type: r.event });
        break;
      case "fault":
        run.faults.push({ t: r.t, text: r.note || "fault" });
        break;
      case "receive":
        break;
      default: // records without a peer: starts, timers, posts between lanes
        if (r.kind === "timer" || r.kind === "start") run.marks.push({ at: column(r.node), t: r.t, r: r, type: r.kind });
        step = { t: r.t, end: r.end, node: r.node, arrow: null };
      }
    });
    if (run.from > run.to) run.from = run.to = 0;
    leaveOutIdle(run);
    run.arrows.sort(function (a, b) { return a.t1 - b.t1; });
    return run;
  }

  // leaveOutIdle removes the columns of idle clients and agents. Idle replicas keep their columns.
  function leaveOutIdle(run) {
    const busy = {}, places = [], kept = [];
    run.arrows.forEach(function (a) { busy[a.from] = busy[a.to] = true; });
    run.marks.forEach(function (m) { if (m.r.kind === "event") busy[m.at] = true; });
    run.nodes.forEach(function (n, i) {
      if (!busy[i] && group(n.id) !== 1) { run.idle++; return; }
      places[i] = kept.length;
      kept.push(n);
    });
    if (!kept.length) { run.idle = 0; return; }
    run.nodes = kept;
    run.arrows.forEach(function (a) { a.from = places[a.from]; a.to = places[a.to]; });
    run.marks = run.marks.filter(function (m) { return (m.at = places[m.at]) !== undefined; });
  }

  const runs = Array.prototype.map.call(document.querySelectorAll("script.trace"), read);

  // ---- Message types and their styles.

  const colours = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#7a5230", "#5c5c5c", "#8f1d5c", "#2f5d00", "#4b4bd0", "#9a8a00"];
  const markColour = { committed: "#00694b", executed: "#9bc7b5", "new-view": "#b34a00", "view-change": "#b34a00", suspect: "#b00020", "rolled-back": "#b00020" };
  const quiet = { executed: true, timer: true, start: true, final: true, invoked: true, duplicate: true };
  const types = {}, kinds = {};
  runs.forEach(function (run) {
    run.arrows.forEach(function (a) { types[a.type] = types[a.type] || { name: a.type, count: 0, on: true }; types[a.type].count++; });
    run.marks.forEach(function (m) { kinds[m.type] = kinds[m.type] || { name: m.type, count: 0, on: !quiet[m.type] }; kinds[m.type].count++; });
  });
  const typeList = Object.keys(types).sort();
  typeList.forEach(function (name, i) { types[name].colour = colours[i % colours.length]; });

  const begin = Math.min.apply(null, runs.map(function (r) { return r.from; }));
  const end = Math.max.apply(null, runs.map(function (r) { return r.to; })) || 1;
  const state = { u0: 0, u1: 1, t0: begin, t1: end, fold: true, bundle: "auto", find: "", selected: null };

  // ---- The time axis. Long idle intervals are compressed ("folded"). U maps a time to a position on the axis, and T
  // is its inverse.

  let busy = []; // intervals with activity: {t0, t1, u0}
  let total = 1;
  function axis() {
    const times = [begin, end];
    runs.forEach(function (run) {
      run.arrows.forEach(function (a) { times.push(a.t0, a.t1); });
      run.marks.forEach(function (m) { if (!quiet[m.type]) times.push(m.t); });
      run.faults.forEach(function (f) { times.push(f.t); });
    });
    times.sort(function (a, b) { return a - b; });
    const gaps = [];
    let i;
    for (i = 1; i < times.length; i++) if (times[i] > times[i - 1]) gaps.push(times[i] - times[i - 1]);
    gaps.sort(function (a, b) { return a - b; });
    const room = state.fold && gaps.length ? 12 * gaps[Math.floor(0.95 * (gaps.length - 1))] : Infinity;
    busy = [{ t0: begin, t1: begin, u0: 0 }];
    for (i = 1; i < times.length; i++) {
      const last = busy[busy.length - 1];
      if (times[i] - last.t1 > 1.5 * room) busy.push({ t0: times[i], t1: times[i], u0: last.u0 + last.t1 - last.t0 + room / 4 });
      else last.t1 = times[i];
    }
    total = busy[busy.length - 1].u0 + busy[busy.length - 1].t1 - busy[busy.length - 1].t0 || 1;
  }
  function stretch(v, key) { // returns the last busy interval that begins at or before v
    let lo = 0;
    let hi = busy.length - 1;
    while (lo < hi) { const mid = (lo + hi + 1) >> 1; if (busy[mid][key] <= v) lo = mid; else hi = mid - 1; }
    return lo;
  }
  function U(t) {
    const i = stretch(t, "t0"), b = busy[i], next = busy[i + 1];
    if (t <= b.t1 || !next) return b.u0 + t - b.t0;
    const from = b.u0 + b.t1 - b.t0;
    return from + (t - b.t1) / (next.t0 - b.t1) * (next.u0 - from);
  }
  function T(u) {
    const i = stretch(u, "u0"), b = busy[i], next = busy[i + 1], from = b.u0 + b.t1 - b.t0;
    if (u <= from || !next) return b.t0 + u - b.u0;
    return b.t1 + (u - from) / (next.u0 - from) * (next.t0 - b.t1);
  }

  function clock(t, step) { // formats virtual nanoseconds for display
    if (!step) return (t / 1e6).toFixed(6).replace(/0{1,3}$/, "") + " ms";
    if (step >= 1e9) return (t / 1e9).toFixed(0) + " s";
    if (step >= 1e6 && t >= 1e9) return (t / 1e9).toFixed(step >= 1e8 ? 1 : step >= 1e7 ? 2 : 3) + " s";
    return (t / 1e6).toFixed(step >= 1e6 ? 0 : step >= 1e5 ? 1 : step >= 1e4 ? 2 : 3) + " ms";
  }
  function nameOf(run, id) {
    let i;
    let n;
    for (i = 0; i < run.nodes.length; i++) {
      n = run.nodes[i];
      if (n.clients > 1 && id >= n.id && id < n.id + n.clients) return "client-" + (id - 1048576);
      if (n.id === id) return n.name;
    }
    return "node-" + id;
  }
  function round(r) {
    return (r.view ? " view " + r.view : "") + (r.seq ? " slot " + r.seq : "") + (r.phase ? " phase " + r.phase : "");
  }
  function describe(run, x) {
    const r = x.r;
    let out;
    if (r.kind === "event") {
      return clock(x.t) + "  " + nameOf(run, r.node) + "  " + r.event + round(r) + (r.index ? " index " + r.index : "") +
        (r.timestamp ? " request " + r.timestamp + " of " + nameOf(run, r.client) : "") + (r.about !== undefined ? " about " + nameOf(run, r.about) : "") + (r.note ? ": " + r.note : "");
    }
    if (r.peer === undefined) return clock(x.t) + "  " + nameOf(run, r.node) + "  " + r.kind;
    out = clock(x.t1) + "  " + nameOf(run, r.node) + "  " + r.type + (x.s ? round(x.s) : "") + " from " + nameOf(run, r.peer) + ", " + r.size + " B" + (r.path ? ", " + r.path : "");
    if (x.s) out += ", " + clock(x.t1 - x.t0) + " on its way";
    if (r.queued_ns) out += ", of which " + clock(r.queued_ns) + " before the lane was free";
    if (r.kind === "drop") out += "; lost: " + r.drop;
    if (r.kind === "reject") out += "; refused: its seal does not verify";
    if (x.s && x.s.altered) out += "; not what the protocol sent" + (x.s.note ? ": " + x.s.note : "");
    return out;
  }

  // record describes one line of a trace.
  function record(run, line) {
    if (!line) return "the run is over";
    const r = JSON.parse(line), peer = r.peer === undefined ? "" : (r.kind === "send" ? " to " : " from ") + nameOf(run, r.peer);
    return clock(r.t) + (r.node < 0 ? "" : "  " + nameOf(run, r.node)) + "  " + (r.event || r.kind) + (r.type ? " " + r.type : "") + round(r) + (r.copies > 1 ? " to " + r.copies + " nodes" : peer) +
      (r.note ? ": " + r.note : "") + (r.content ? " (content " + r.content.slice(0, 8) + ")" : "");
  }

  // fields lists the differing fields of two records that have the same description; times are in ns.
  function fields(a, b) {
    return Object.keys(Object.assign({}, a, b)).filter(function (k) { return JSON.stringify(a[k]) !== JSON.stringify(b[k]); })
      .map(function (k) { return k + " " + JSON.stringify(a[k]) + " and " + JSON.stringify(b[k]); }).join(", ");
  }

  // found reports whether an item matches the search: seq:5 view:1 node:3 path:x, or any text.
  function found(run, x) {
    if (!state.find) return true;
    const s = x.s || x.r, r = x.r;
    return state.find.split(/\s+/).every(function (word) {
      const m = /^(seq|slot|view|node|path|type):(.*)$/.exec(word);
      if (!m) return describe(run, x).toLowerCase().indexOf(word.toLowerCase()) >= 0;
      if (m[1] === "node") return String(r.node) === m[2] || String(r.peer) === m[2] || nameOf(run, r.node) === m[2] || (r.peer !== undefined && nameOf(run, r.peer) === m[2]);
      if (m[1] === "path") return (r.path || "") === m[2];
      if (m[1] === "type") return (r.type || r.event || r.kind) === m[2];
      return String(s[m[1] === "slot" ? "seq" : m[1]] || 0) === m[2];
    });
  }

  // ---- Drawing, on a canvas or into an SVG file.

  function canvasPen(c) {
    return {
      line: function (x, y, x2, y2, colour, width, dash) {
        c.strokeStyle = colour; c.lineWidth = width || 1; c.setLineDash(dash || []);
        c.beginPath(); c.moveTo(x, y); c.lineTo(x2, y2); c.stroke();
      },
      box: function (x, y, w, h, colour) { c.fillStyle = colour; c.fillRect(x, y, w, h); },
      dot: function (x, y, r, colour) { c.fillStyle = colour; c.beginPath(); c.arc(x, y, r, 0, 7); c.fill(); },
      text: function (x, y, s, colour, align, bold) {
        c.font = (bold ? "bold " : "") + '12px "Liberation Sans", Arial, sans-serif';
        c.fillStyle = colour; c.textAlign = align || "left"; c.fillText(s, x, y);
      },
      width: function (s) { c.font = '12px "Liberation Sans", Arial, sans-serif'; return c.measureText(s).width; }
    };
  }
  function svgPen(out) {
    function f(v) { return Math.round(v * 10) / 10; }
    function esc(s) { return String(s).replace(/&/g, "&amp;").replace(/</g, "&lt;"); }
    return {
      line: function (x, y, x2, y2, colour, width, dash) {
        out.push('<path d="M' + f(x) + " " + f(y) + "L" + f(x2) + " " + f(y2) + '" stroke="' + colour + '" stroke-width="' + (width || 1) + '"' + (dash && dash.length ? ' stroke-dasharray="' + dash.join(" ") + '"' : "") + "/>");
      },
      box: function (x, y, w, h, colour) { out.push('<rect x="' + f(x) + '" y="' + f(y) + '" width="' + f(w) + '" height="' + f(h) + '" fill="' + colour + '"/>'); },
      dot: function (x, y, r, colour) { out.push('<circle cx="' + f(x) + '" cy="' + f(y) + '" r="' + r + '" fill="' + colour + '"/>'); },
      text: function (x, y, s, colour, align, bold) {
        out.push('<text x="' + f(x) + '" y="' + f(y) + '" fill="' + colour + '"' + (align && align !== "left" ? ' text-anchor="' + (align === "center" ? "middle" : "end") + '"' : "") + (bold ? ' font-weight="bold"' : "") + ">" + esc(s) + "</text>");
      },
      width: function (s) { return 6.2 * s.length; }
    };
  }

  const top = 34, left = 118, strip = 34, gap = 34;

  function panels(width) {
    const w = (width - left - gap * (runs.length - 1)) / runs.length;
    return runs.map(function (run, i) {
      const x0 = left + i * (w + gap), n = run.nodes.length;
      return { run: run, x0: x0, x1: x0 + w, at: function (col) { return x0 + w * (col + 0.5) / n; }, each: w / n };
    });
  }

  // visible lists the arrows that touch the window. They are sorted by when they ended.
  function visible(run) {
    return run.arrows.filter(function (a) { return a.t1 >= state.t0 && a.t0 <= state.t1 && types[a.type].on && found(run, a); });
  }

  // rounds gathers arrows of one type and round.
  function rounds(arrows) {
    const by = {}, list = [];
    arrows.forEach(function (a) {
      const s = a.s || a.r, key = [a.type, a.r.path, s.view, s.seq, s.phase, s.seq ? "" : a.from].join("|");
      let g = by[key];
      if (!g) {
        g = by[key] = { type: a.type, s: s, arrows: [], t0: a.t0, t1: a.t1, lo: a.to, hi: a.to };
        list.push(g);
      }
      g.arrows.push(a);
      g.t0 = Math.min(g.t0, a.t0); g.t1 = Math.max(g.t1, a.t1);
      g.lo = Math.min(g.lo, a.from, a.to); g.hi = Math.max(g.hi, a.from, a.to);
    });
    return list;
  }

  // title returns the heading of a column, in full or abbreviated.
  function title(n, long) {
    const name = n.name.replace("-to-", long ? " to " : "-");
    return long ? name.replace("-", " ") : name.replace("replica-", "r").replace("client-", "c").replace("agent-", "a");
  }

  function paint(pen, width, height, whole) {
    const scale = (height - top - 8) / (state.u1 - state.u0 || 1);
    function y(t) { return top + (U(t) - state.u0) * scale; }
    let shown = 0;
    const titles = [];
    pen.box(0, 0, width, height, "#ffffff");

    // Draw the time axis and the position of the window in the run.
    const steps = (height - top) / 46, raw = (state.u1 - state.u0) / steps, base = Math.pow(10, Math.floor(Math.log10(raw || 1)));
    const step = [1, 2, 5, 10].map(function (k) { return k * base; }).find(function (v) { return v >= raw; }) || raw || 1;
    const pans = panels(width);
    let above = -100;
    busy.forEach(function (b, i) {
      let t = Math.ceil(Math.max(b.t0, state.t0) / step) * step;
      const to = Math.min(b.t1, state.t1);
      if (i > 0 && b.t0 >= state.t0 && busy[i - 1].t1 <= state.t1) { // a fold
        const y0 = Math.max(top, y(busy[i - 1].t1)), y1 = Math.min(height, y(b.t0));
        pen.box(left - 6, y0 + 3, width - left + 6, Math.max(1, y1 - y0 - 6), "#f2f0ea");
        if ((y0 + y1) / 2 - above >= 15) {
          pen.text(left - 9, (y0 + y1) / 2 + 4, clock(b.t0 - busy[i - 1].t1, step), "#7a6420", "right");
          above = (y0 + y1) / 2;
        }
      }
      if (t > to && b.t1 >= state.t0 && b.t0 <= state.t1) t = Math.max(b.t0, state.t0); // too short for a round number
      for (; t <= to; t += step) {
        if (y(t) - above < 15) continue;
        above = y(t);
        pen.line(left - 6, y(t), width, y(t), "#ececec");
        pen.text(left - 9, y(t) + 4, clock(t, t % step ? Math.min(step, 1e3) : step), "#5c5c5c", "right");
      }
    });
    if (whole) overview(pen, height);

    pans.forEach(function (p, index) {
      const run = p.run, long = Math.max.apply(null, run.nodes.map(function (n) { return pen.width(title(n, true)) * 1.1 + 8; })) <= p.each, every = long ? 1 : Math.max(1, Math.ceil(58 / p.each)), sel = state.selected && state.selected.run === index ? state.selected.x : null;
      run.nodes.forEach(function (n, i) {
        const x = p.at(i);
        pen.line(x, top - 4, x, height - 4, n.byzantine ? "#b00020" : "#9a9a9a", n.byzantine ? 1.5 : 1, n.byzantine ? [5, 3] : []);
      });
      const labelled = {};
      titles.push(function () {
        run.nodes.forEach(function (n, i) {
          if (i % every !== 0) return;
          pen.text(p.at(i), top - 11, title(n, long), n.byzantine ? "#b00020" : "#1c1c1c", "center", true);
        });
      });
      run.faults.forEach(function (f) {
        if (f.t < state.t0 || f.t > state.t1) return;
        pen.line(p.x0, y(f.t), p.x1, y(f.t), "#b00020", 1, [2, 3]);
        pen.text(p.x1 - 2, y(f.t) + (y(f.t) < top + 14 ? 13 : -3), f.text, "#b00020", "right");
      });
      const list = visible(run), chain = [];
      for (let a = sel && sel.to !== undefined ? sel : null; a && chain.length < 200; a = a.cause) chain.push(a);
      shown += list.length;
      if (state.bundle === "on" || (state.bundle === "auto" && list.length > 900)) {
        rounds(list).forEach(function (g) {
          const x0 = p.at(g.lo) - 4, x1 = p.at(g.hi) + 4, h = Math.max(2, y(g.t1) - y(g.t0));
          pen.box(x0, y(g.t0), x1 - x0, h, types[g.type].colour + "40");
          pen.line(x0, y(g.t0), x0, y(g.t0) + h, types[g.type].colour, 2);
          if (h > 11) pen.text(x0 + 5, y(g.t0) + 11, g.arrows.length + "\u00d7 " + g.type + round(g.s), types[g.type].colour);
        });
      } else {
        list.forEach(function (a) { arrow(pen, p, a, y, chain.indexOf(a) >= 0 ? 2.6 : list.length > 400 ? 0.8 : 1.2, chain.length > 0 && chain.indexOf(a) < 0); });
        chain.forEach(function (a) { // labelled, for readers who cannot distinguish the colours
          if (list.indexOf(a) < 0 || a.from === a.to) return;
          const x = (p.at(a.from) + p.at(a.to)) / 2, w = pen.width(a.type), at = (y(a.t0) + y(a.t1)) / 2;
          pen.box(x - w / 2 - 3, at - 9, w + 6, 15, "#ffffffd8");
          pen.text(x, at + 3, a.type, "#1c1c1c", "center");
        });
      }
      run.marks.forEach(function (m) {
        if (m.t < state.t0 || m.t > state.t1 || !kinds[m.type].on || !found(run, m)) return;
        pen.dot(p.at(m.at), y(m.t), sel === m ? 6 : 3.5, markColour[m.type] || "#333333");
        if (p.each < 110 || quiet[m.type] || m.type === "committed" || m.type === "accepted" || y(m.t) - (labelled[m.at] || 0) < 12) return;
        labelled[m.at] = y(m.t);
        pen.text(p.at(m.at) + 7, y(m.t) + 4, m.type + (m.r.view ? " " + m.r.view : ""), markColour[m.type]);
      });
      if (differs && differs.t >= state.t0 && differs.t <= state.t1) pen.line(p.x0, y(differs.t), p.x1, y(differs.t), "#d55e00", 2);
    });
    pen.box(strip, 0, width, top - 6, "#ffffff");
    titles.forEach(function (write) { write(); });
    return shown;
  }

  function arrow(pen, p, a, y, width, dim) {
    let x0 = p.at(a.from);
    let x1 = p.at(a.to);
    const y0 = y(a.t0);
    let y1 = y(a.t1);
    const colour = types[a.type].colour + (dim ? "38" : ""), changed = a.s && a.s.altered;
    if (a.from === a.to) x0 -= 10; // between clients of one process, or without a known sender
    if (a.r.kind === "drop") { x1 = x0 + (x1 - x0) * 0.8; y1 = y0 + (y1 - y0) * 0.8; }
    pen.line(x0, y0, x1, y1, colour, width, changed ? [6, 3] : []);
    if (a.r.kind === "drop" || a.r.kind === "reject") {
      pen.line(x1 - 4, y1 - 4, x1 + 4, y1 + 4, "#b00020", 1.6);
      pen.line(x1 - 4, y1 + 4, x1 + 4, y1 - 4, "#b00020", 1.6);
      return;
    }
    const d = Math.atan2(y1 - y0, x1 - x0), h = 6;
    pen.line(x1, y1, x1 - h * Math.cos(d - 0.4), y1 - h * Math.sin(d - 0.4), colour, width);
    pen.line(x1, y1, x1 - h * Math.cos(d + 0.4), y1 - h * Math.sin(d + 0.4), colour, width);
  }

  // The strip on the left shows the message density over the whole run.
  let bins = null;
  function overview(pen, height) {
    const h = height - top - 8;
    let k;
    if (!bins) {
      bins = new Array(120).fill(0);
      runs.forEach(function (run) { run.arrows.forEach(function (a) { bins[Math.min(119, Math.floor(U(a.t1) / total * 120))]++; }); });
    }
    const most = Math.max.apply(null, bins) || 1;
    pen.box(0, top, strip, h, "#f5f5f2");
    for (k = 0; k < bins.length; k++) if (bins[k]) pen.box(0, top + k * h / 120, 3 + (strip - 3) * bins[k] / most, Math.max(1, h / 120 - 0.5), "#a9bccb");
    runs.forEach(function (run) { run.faults.forEach(function (f) { pen.line(0, top + U(f.t) / total * h, strip, top + U(f.t) / total * h, "#b00020"); }); });
    const a = top + state.u0 / total * h, b = top + state.u1 / total * h;
    pen.box(0, a, strip, Math.max(2, b - a), "#0072b230");
    pen.line(strip, a, strip, Math.max(a + 2, b), "#0072b2", 2);
  }

  // ---- The page.

  function make(tag, parent, text) {
    const e = document.createElement(tag);
    if (text) e.textContent = text;
    parent.appendChild(e);
    return e;
  }
  const header = document.querySelector("header"), main = document.querySelector("main");
  const count = make("span", header);
  count.className = "note";
  if (runs.length === 2) header.querySelector("h1").textContent = "Left: " + runs[0].title + ". Right: " + runs[1].title;
  make("p", header, "A line per node, time downwards, an arrow per message, a dot per event. A click on a message shows what led to it, Escape all alike. " +
    "The wheel moves, with Ctrl it zooms. The buttons hide and show.").className = "help";

  // The first line in which two runs differ.
  let differs = null;
  if (runs.length === 2) {
    const a = runs[0].lines;
    const b = runs[1].lines;
    let i = 0;
    while (i < a.length && i < b.length && a[i] === b[i]) i++;
    const box = make("p", header);
    box.className = "differs";
    if (i === a.length && i === b.length) {
      box.textContent = "The two runs are the same.";
    } else {
      differs = { t: JSON.parse(a[i] || b[i]).t };
      box.textContent = "The runs are the same until " + clock(differs.t) + ", after " + i + " records; then:";
      const first = record(runs[0], a[i]), second = record(runs[1], b[i]);
      make("code", box, "left:  " + first);
      make("code", box, "right: " + second);
      if (first === second) make("code", box, "differs: " + fields(JSON.parse(a[i]), JSON.parse(b[i])));
    }
  }

  const controls = make("div", header);
  controls.className = "controls";
  function toggle(entry, colour) {
    const button = make("button", controls);
    const dot = make("i", button);
    dot.style.background = colour;
    button.appendChild(document.createTextNode(entry.name + " " + entry.count));
    button.setAttribute("aria-pressed", entry.on);
    button.addEventListener("click", function (ev) {
      if (ev.shiftKey) { // toggles between this type alone and all types
        const alone = typeList.every(function (n) { return types[n].on === (types[n] === entry); });
        typeList.forEach(function (n) { types[n].on = alone || types[n] === entry; });
        controls.querySelectorAll("button.type").forEach(function (b, i) { b.setAttribute("aria-pressed", types[typeList[i]].on); });
      } else {
        entry.on = !entry.on;
        button.setAttribute("aria-pressed", entry.on);
      }
      draw();
    });
    return button;
  }
  typeList.forEach(function (name) { toggle(types[name], types[name].colour).className = "type"; });
  Object.keys(kinds).sort().forEach(function (name) { toggle(kinds[name], markColour[name] || "#333333"); });
  const find = make("input", controls);
  find.placeholder = "find: seq:5 view:1 node:3 text";
  find.setAttribute("aria-label", "show only what matches, for example seq:5 view:1 node:3, or any text");
  find.addEventListener("input", function () { state.find = find.value.trim(); draw(); });
  const bundle = make("button", controls);
  function bundleText() { bundle.textContent = "rounds: " + { auto: "bundled if many", on: "bundled", off: "every message" }[state.bundle]; }
  bundle.addEventListener("click", function () { state.bundle = { auto: "on", on: "off", off: "auto" }[state.bundle]; bundleText(); draw(); });
  bundleText();
  [["previous", -1], ["next", 1]].forEach(function (x) { make("button", controls, x[0]).addEventListener("click", function () { stepTo(x[1]); }); });
  make("button", controls, "all").addEventListener("click", function () { look(0, total); });
  const fold = make("button", controls, "fold quiet times");
  fold.setAttribute("aria-pressed", true);
  fold.addEventListener("click", function () {
    state.fold = !state.fold;
    fold.setAttribute("aria-pressed", state.fold);
    axis();
    bins = null;
    look(U(state.t0), U(state.t1));
  });
  make("button", controls, "save SVG").addEventListener("click", function () {
    const w = 900, h = 700, out = ['<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ' + w + " " + h + '" font-family="Liberation Sans, Arial, sans-serif" font-size="12">'];
    paint(svgPen(out), w, h, false);
    out.push("</svg>");
    const link = document.createElement("a");
    link.href = URL.createObjectURL(new Blob([out.join("\n")], { type: "image/svg+xml" }));
    link.download = "trace.svg";
    link.click();
    URL.revokeObjectURL(link.href);
  });

  const canvas = make("canvas", main), tip = make("div", main);
  canvas.tabIndex = 0;
  canvas.setAttribute("aria-label", "space-time diagram: a line per node, time downwards, an arrow per message; the same as text is below");
  tip.className = "tip";
  tip.hidden = true;
  const details = make("details", document.body);
  make("summary", details, "What is in the window, as text");
  const pre = make("pre", details);
  details.addEventListener("toggle", list);

  function list() {
    if (!details.open) return;
    const out = [];
    runs.forEach(function (run, i) {
      if (runs.length > 1) out.push("--- " + (i ? "right" : "left") + ": " + run.title);
      const all = visible(run).concat(run.marks.filter(function (m) { return m.t >= state.t0 && m.t <= state.t1 && kinds[m.type].on && found(run, m); }));
      all.sort(function (a, b) { return (a.t1 || a.t) - (b.t1 || b.t); });
      all.slice(0, 500).forEach(function (x) { out.push(describe(run, x)); });
      if (all.length > 500) out.push("... and " + (all.length - 500) + " more; make the window smaller");
    });
    pre.textContent = out.join("\n");
  }

  let pending = false;
  function draw() {
    if (pending) return;
    pending = true;
    requestAnimationFrame(function () {
      pending = false;
      const r = main.getBoundingClientRect(), ratio = window.devicePixelRatio || 1;
      canvas.width = r.width * ratio;
      canvas.height = r.height * ratio;
      const c = canvas.getContext("2d");
      c.scale(ratio, ratio);
      const shown = paint(canvasPen(c), r.width, r.height, true);
      const omitted = runs.reduce(function (n, run) { return n + run.omitted; }, 0);
      const digit = Math.pow(10, Math.floor(Math.log10((state.t1 - state.t0) / 100 || 1))), idle = runs.reduce(function (n, run) { return n + run.idle; }, 0);
      count.textContent = shown + " messages from " + clock(state.t0, digit) + " to " + clock(state.t1, digit) + (idle ? "; " + idle + " clients or agents without any are left out" : "") + (omitted ? "; " + omitted + " records beyond the cap of the file are not here" : "");
      list();
      history.replaceState(null, "", "#" + Math.round(state.t0) + "-" + Math.round(state.t1) + (state.find ? "/" + encodeURIComponent(state.find) : ""));
    });
  }
  // look moves the window; its arguments are positions on the axis.
  function look(u0, u1) {
    const span = Math.min(Math.max(u1 - u0, 1000), Math.max(total, 1000));
    state.u0 = Math.max(0, Math.min(u0, total - span));
    state.u1 = state.u0 + span;
    state.t0 = T(state.u0);
    state.t1 = T(state.u1);
    draw();
  }

  // nearest returns the arrow or mark under the pointer.
  function nearest(mx, my) {
    const r = main.getBoundingClientRect();
    const scale = (r.height - top - 8) / (state.u1 - state.u0 || 1);
    let best = null;
    let dist = 8;
    function y(t) { return top + (U(t) - state.u0) * scale; }
    panels(r.width).forEach(function (p, index) {
      if (mx < p.x0 || mx > p.x1) return;
      p.run.marks.forEach(function (m) {
        if (!kinds[m.type].on || m.t < state.t0 || m.t > state.t1 || !found(p.run, m)) return;
        const d = Math.hypot(p.at(m.at) - mx, y(m.t) - my) - 2;
        if (d < dist) { dist = d; best = { run: index, x: m }; }
      });
      visible(p.run).forEach(function (a) {
        const x0 = p.at(a.from), x1 = p.at(a.to), y0 = y(a.t0), y1 = y(a.t1);
        const l = (x1 - x0) * (x1 - x0) + (y1 - y0) * (y1 - y0) || 1, k = Math.max(0, Math.min(1, ((mx - x0) * (x1 - x0) + (my - y0) * (y1 - y0)) / l));
        const d = Math.hypot(x0 + k * (x1 - x0) - mx, y0 + k * (y1 - y0) - my);
        if (d < dist) { dist = d; best = { run: index, x: a }; }
      });
    });
    return best;
  }
  function tell(hit, x, y) {
    tip.hidden = !hit;
    if (!hit) return;
    tip.textContent = describe(runs[hit.run], hit.x);
    const r = main.getBoundingClientRect();
    tip.style.left = Math.max(0, Math.min(x + 14, r.width - tip.offsetWidth - 4)) + "px";
    tip.style.top = Math.max(0, Math.min(y + 14, r.height - tip.offsetHeight - 4)) + "px";
  }

  // stepTo selects the next handled message and its causal chain.
  function stepTo(by) {
    const index = state.selected ? state.selected.run : 0, run = runs[index], all = run.arrows.filter(function (a) { return types[a.type].on && found(run, a); });
    if (!all.length) return;
    let now = state.selected && state.selected.x.t1 !== undefined ? all.indexOf(state.selected.x) : -1;
    if (now < 0) now = all.findIndex(function (a) { return a.t1 >= state.t0; }) - (by > 0 ? 1 : 0);
    const a = all[Math.max(0, Math.min(all.length - 1, now + by))];
    state.selected = { run: index, x: a };
    const span = state.u1 - state.u0, u = U(a.t1);
    if (u > state.u1 || u < state.u0) look(u - span / 2, u + span / 2); else draw();
    const p = panels(main.getBoundingClientRect().width)[index];
    tell(state.selected, p.at(a.to), top + (u - state.u0) / (state.u1 - state.u0) * (main.getBoundingClientRect().height - top - 8));
  }

  let drag = null;
  function at(ev) { const r = main.getBoundingClientRect(); return { x: ev.clientX - r.left, y: ev.clientY - r.top, h: r.height - top - 8 }; }
  function jump(m) { const span = state.u1 - state.u0, u = (m.y - top) / m.h * total; look(u - span / 2, u + span / 2); }
  canvas.addEventListener("pointerdown", function (ev) {
    const m = at(ev);
    drag = { y: m.y, u0: state.u0, strip: m.x < strip, moved: false };
    canvas.setPointerCapture(ev.pointerId);
    if (drag.strip) jump(m);
  });
  canvas.addEventListener("pointermove", function (ev) {
    const m = at(ev);
    if (!drag) { tell(nearest(m.x, m.y), m.x, m.y); return; }
    if (drag.strip) { jump(m); return; }
    if (Math.abs(m.y - drag.y) > 3) drag.moved = true;
    if (drag.moved) { const span = state.u1 - state.u0, u = drag.u0 - (m.y - drag.y) / m.h * span; look(u, u + span); }
  });
  canvas.addEventListener("pointerup", function (ev) {
    const m = at(ev);
    if (drag && !drag.moved && !drag.strip) { state.selected = nearest(m.x, m.y); draw(); }
    drag = null;
  });
  canvas.addEventListener("pointerleave", function () { tip.hidden = true; });
  canvas.addEventListener("wheel", function (ev) {
    ev.preventDefault();
    const m = at(ev), span = state.u1 - state.u0;
    if (ev.ctrlKey || ev.metaKey) {
      const u = state.u0 + (m.y - top) / m.h * span, k = ev.deltaY > 0 ? 1.25 : 0.8;
      look(u - (u - state.u0) * k, u + (state.u1 - u) * k);
    } else {
      look(state.u0 + ev.deltaY / m.h * span, state.u1 + ev.deltaY / m.h * span);
    }
  }, { passive: false });
  canvas.addEventListener("keydown", function (ev) {
    const span = state.u1 - state.u0, mid = state.u0 + span / 2;
    const keys = {
      ArrowDown: function () { look(state.u0 + span / 8, state.u1 + span / 8); }, ArrowUp: function () { look(state.u0 - span / 8, state.u1 - span / 8); },
      "+": function () { look(mid - span * 0.4, mid + span * 0.4); }, "-": function () { look(mid - span * 0.625, mid + span * 0.625); },
      n: function () { stepTo(1); }, p: function () { stepTo(-1); }, Escape: function () { state.selected = null; tip.hidden = true; draw(); }
    };
    if (!keys[ev.key] || ev.ctrlKey || ev.metaKey) return;
    ev.preventDefault();
    keys[ev.key]();
  });
  window.addEventListener("resize", draw);

  // The window opens at the time in the URL, at the divergence of two runs, or on the first 150 messages.
  const link = /^#(\d+)-(\d+)(?:\/(.*))?$/.exec(location.hash);
  axis();
  if (link) {
    state.find = find.value = decodeURIComponent(link[3] || "");
    look(U(+link[1]), U(+link[2]));
  } else {
    // Preselect the causal chain of the first reply that a client accepted.
    const answer = runs[0].marks.find(function (m) { return m.type === "accepted"; });
    if (answer && !differs && !+main.dataset.look) {
      const before = runs[0].arrows.filter(function (a) { return a.to === answer.at && a.t1 <= answer.t; });
      if (before.length) state.selected = { run: 0, x: before[before.length - 1] };
    }
    const first = runs[0].arrows;
    let span = first.length > 150 ? U(first[150].t1) : total;
    const mark = differs ? differs.t : +main.dataset.look;
    if (mark && U(mark) < total) span = Math.min(span, 1.5 * (total - U(mark))); // places the mark a third from the top
    const from = mark ? U(mark) - span / 3 : 0;
    look(from, from + span);
  }
})();
