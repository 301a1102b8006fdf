// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// disk is the log device of a host: one sync at a time. A sync makes durable
// what had been appended when it began (group commit).
type disk struct {
	syncing *proc
	waiting []*proc
	count   uint64 // syncs begun, keys the draws of slow ones
	took    int64  // without faults, by the one that is going on
	until   int64  // when it ends
}

// laneLog is the durable log of one lane. Records are numbered from 1 in the
// order they were logged.
type laneLog struct {
	records  []logRecord // durable or not, compacted
	logged   uint64      // last record logged
	needed   uint64      // last record that outputs wait for
	appended uint64      // last record that reached the disk's queue
	forced   uint64      // last of them that asked for a sync
	covered  uint64      // last record under the sync that is going on
	durable  uint64
	fresh    []logRecord // of the present step
	queue    []logStep   // to be appended by evAppend, in order
}

// logStep holds laneLog.logged and laneLog.needed as they were at the end of a step.
type logStep struct{ logged, needed uint64 }

// logRecord is small: a protocol keeps tens of thousands between two summaries.
type logRecord struct {
	seq     uint64
	env     *env // of the node that logged it: endpoint and path
	what    any  // a protocols.WireMessage, in wire mode a *rawRecord
	size    int32
	kind    logKind
	durable bool
	state   recordState // what the next start finds
	order   uint64      // among those of all lanes, if there are several
}

// rawRecord is a record as it stands on a disk.
type rawRecord struct {
	mt   *protocols.MessageType
	body []byte
}

type logKind uint8

const (
	logSync logKind = iota
	logLazy
	logCompact
)

// log takes a record of the step that is going on.
func (s *Sim) log(e *env, m protocols.WireMessage, kind logKind) {
	typ := s.typeOf(m.Tag())
	if typ == 0 {
		s.fail(fmt.Errorf("netsim: node %d logs a message with tag %#04x, which is not in the table", e.self, uint16(m.Tag())))
		return
	}
	mt := s.types[typ].mt
	body, err := m.MarshalMsg(s.scratch[:0])
	if err != nil {
		s.fail(fmt.Errorf("netsim: node %d cannot encode the record %s: %w", e.self, mt.Name, err))
		return
	}
	s.scratch = body[:0]
	l := e.l
	g := &l.log
	g.logged++
	l.logs = true
	r := logRecord{seq: g.logged, env: e, what: m, size: int32(len(body)), kind: kind}
	if s.cfg.Wire {
		r.what = &rawRecord{mt: mt, body: append([]byte(nil), body...)}
	}
	g.fresh = append(g.fresh, r)
	if kind != logLazy {
		g.needed = g.logged
	}
	s.cur.out = fold(s.cur.out, s.contentOf(l.proc, mt, m, len(body))+uint64(kind))
	l.proc.stats.Records++
	l.proc.stats.LogBytes += uint64(len(body))
}

// logged moves the records of a step towards the disk; they reach it at done.
func (s *Sim) logged(l *lane, done int64) {
	g := &l.log
	g.records = append(g.records, g.fresh...)
	clear(g.fresh)
	g.fresh = g.fresh[:0]
	if len(g.records) > s.cfg.Log {
		s.fail(fmt.Errorf("netsim: the log of node %d lane %d has more than %d records; the protocol must call Env.Compact at its checkpoints", l.proc.node, l.idx, s.cfg.Log))
		return
	}
	g.queue = append(g.queue, logStep{g.logged, g.needed})
	if done <= s.now {
		s.onAppend(l, l.proc.inc)
		return
	}
	// A small key: where the step ran ahead of time this has to come before
	// anything else at done, as it does where it did not.
	s.push(l.host, event{at: done, key: 1<<40 + g.logged&(1<<seqBits-1), src: l.id, dst: int32(l.proc.inc), kind: evAppend})
}

// onAppend lets the records of one step reach the disk's queue.
func (s *Sim) onAppend(l *lane, inc uint32) {
	g, p := &l.log, l.proc
	if inc != p.inc || p.down {
		return
	}
	g.appended, g.forced = g.queue[0].logged, g.queue[0].needed
	g.queue = append(g.queue[:0], g.queue[1:]...)
	if len(p.lanes) > 1 {
		p.order(g)
	}
	if p.diskRoom < unlimited && p.logBytes() > p.diskRoom {
		s.diskStops(p)
	}
	if g.forced <= g.durable || p.diskBroken {
		return
	}
	if prof := p.host.prof; prof == nil || prof.Fsync == 0 && prof.PerRecord == 0 && prof.DiskPerByte == 0 && len(prof.SlowSyncs) == 0 {
		if h := p.host; h.slowDisk == 1000 && h.diskDelay == 0 && h.diskJitter == 0 {
			p.stats.Fsyncs++
			if p.diskFails {
				s.diskStops(p)
				return
			}
			s.coverAll(p)
			for _, k := range p.lanes {
				s.settleLog(k)
			}
			return
		}
	}
	s.requestSync(p)
}

// order numbers what a lane has appended: the log of a node is one sequence, whatever lane a
// record is of.
func (p *proc) order(g *laneLog) {
	first := len(g.records)
	for first > 0 && g.records[first-1].order == 0 && !g.records[first-1].durable {
		first--
	}
	for i := first; i < len(g.records) && g.records[i].seq <= g.appended; i++ {
		p.written++
		g.records[i].order = p.written
	}
}

// tear draws which record is the last one that reached the disk of a process with several
// lanes, of those that no sync has covered.
func (s *Sim) tear(p *proc) uint64 {
	var list []uint64
	for _, l := range p.lanes {
		g := &l.log
		for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
			if r := &g.records[i]; r.order != 0 {
				list = append(list, r.order)
			}
		}
	}
	slices.Sort(list)
	k := below(s.draw(drawTorn, p.id, 0, uint64(p.inc)), uint64(len(list))+1)
	if k == 0 {
		return 0
	}
	return list[k-1]
}

// last returns the number of a lane's last record that is not after another one in the log.
func (g *laneLog) last(order uint64) uint64 {
	for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
		if r := &g.records[i]; r.order != 0 && r.order <= order {
			return r.seq
		}
	}
	return g.durable
}

func (s *Sim) requestSync(p *proc) {
	d := &p.host.disk
	if p.inSync {
		return
	}
	p.inSync = true
	if d.syncing != nil {
		d.waiting = append(d.waiting, p)
		return
	}
	s.beginSync(p)
}

func (s *Sim) beginSync(p *proc) {
	h := p.host
	d := &h.disk
	d.syncing = p
	var records, bytes int64
	s.coverAll(p)
	for _, l := range p.lanes {
		g := &l.log
		for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
			if g.records[i].seq <= g.covered {
				records++
				bytes += int64(g.records[i].size) // includes snapshots, which are inside their records here
			}
		}
	}
	p.stats.Fsyncs++
	d.took = 0
	if h.prof != nil {
		// Destination 0 keys the jitter of a slow-disk fault.
		quantile := below(s.draw(drawFsync, h.id, 1, d.count), 1_000_000)
		d.took = nanos(h.prof.SyncTime(records, bytes, int64(quantile)))
	}
	d.count++
	s.syncUntil(h, later(s.now, s.syncs(h)))
}

// onSynced ends a sync and begins the next one that is wanted.
func (s *Sim) onSynced(h *host) {
	d := &h.disk
	if d.syncing == nil || s.now != d.until {
		return // it ended before, with a fault
	}
	p := d.syncing
	d.syncing = nil
	p.inSync = false
	again := false
	if p.diskFails && !p.down && p.writing() {
		s.diskStops(p)
	}
	if !p.down && !p.diskBroken {
		for _, l := range p.lanes {
			s.settleLog(l)
			again = again || l.log.forced > l.log.durable
		}
	}
	if again {
		p.inSync = true
		d.waiting = append(d.waiting, p)
	}
	if len(d.waiting) > 0 {
		next := d.waiting[0]
		d.waiting = append(d.waiting[:0], d.waiting[1:]...)
		s.beginSync(next)
	}
}

// settleLog makes the covered records durable, forgets what a durable summary
// replaces, and lets outputs go that waited for it.
func (s *Sim) settleLog(l *lane) {
	g := &l.log
	if g.covered <= g.durable {
		return
	}
	compact := false
	for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
		if r := &g.records[i]; r.seq <= g.covered {
			r.durable = true
			compact = compact || r.kind == logCompact
			if stray := l.proc.diskStray; stray > 0 && chance(s.draw(drawStray, l.proc.id, int32(l.idx), r.seq<<1), stray) {
				s.misdirect(l, i)
			}
		}
	}
	g.durable = g.covered
	l.proc.wiped = false // from now on its log says what it has done
	if compact {
		g.compact()
	}
	n := l.heldAt
	for n < len(l.held) && l.held[n].req <= g.durable {
		o := &l.held[n]
		if s.causes != nil {
			s.recordDurable(o)
		}
		switch {
		case o.kind == outLocal:
			l.pending--
			s.arriveLocal(l, o, max(o.at+nanos(o.acc), s.now))
		default:
			s.leaveNet(l, o, s.now)
		}
		n++
	}
	if n-l.heldAt > 0 && l.full(s) && (l.count > 0 || l.timers.len() > 0) {
		s.wake(l, max(s.now, l.busy))
	}
	if n == len(l.held) {
		clear(l.held)
		l.held, l.heldAt = l.held[:0], 0
	} else {
		l.heldAt = n
		if n > 64 && n > len(l.held)/2 {
			k := copy(l.held, l.held[n:])
			clear(l.held[k:])
			l.held, l.heldAt = l.held[:k], 0
		}
	}
}

// compact drops the records that a durable summary of the same path and owner
// replaces.
func (g *laneLog) compact() {
	type owner struct {
		ep   int32
		path string
	}
	from := make(map[owner]uint64) // last durable summary
	for i := range g.records {
		if r := &g.records[i]; r.kind == logCompact && r.durable {
			from[owner{r.env.ep, r.env.path}] = r.seq
		}
	}
	keep := g.records[:0]
	for i := range g.records {
		if r := &g.records[i]; r.seq >= from[owner{r.env.ep, r.env.path}] {
			keep = append(keep, *r)
		}
	}
	clear(g.records[len(keep):])
	g.records = keep
}

// crash loses what comes after the record that survives as the last; wipe loses
// everything.
func (g *laneLog) crash(survives uint64, wipe bool) {
	keep := g.records[:0]
	for i := range g.records {
		if r := g.records[i]; r.seq <= survives && !wipe {
			r.durable = true
			keep = append(keep, r)
		}
	}
	clear(g.records[len(keep):])
	// Numbers go on, so that nothing of the old life is taken for the new one, and all
	// of them are done with: what is lost is not being written any more.
	d := g.logged
	*g = laneLog{records: keep, logged: d, needed: d, appended: d, forced: d, covered: d, durable: d}
	g.compact()
}

// records returns what a starting lane finds in its log for a node or client.
func (s *Sim) records(l *lane, ep int32) []protocols.Record {
	var out []protocols.Record
	for i := range l.log.records {
		r := &l.log.records[i]
		if r.env.ep != ep {
			continue
		}
		m, _ := r.what.(protocols.WireMessage)
		if raw, ok := r.what.(*rawRecord); ok {
			var err error
			if m, err = protocols.DecodeMessage(raw.mt, raw.body); err != nil {
				s.fail(fmt.Errorf("netsim: a record of node %d does not decode: %w", l.proc.node, err))
				return nil
			}
		}
		out = append(out, protocols.Record{Path: r.env.path, Message: m})
	}
	return out
}

// full reports whether so much waits for the disk that the lane has to stop.
func (l *lane) full(s *Sim) bool { return len(l.held)-l.heldAt >= s.cfg.Inbox }
