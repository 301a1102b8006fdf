// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// disk is the log device of a host. It runs one sync at a time, which makes durable all records that the syncing
// process had appended when it began (group commit).
type disk struct {
	syncingProc  *proc
	waitingProcs []*proc
	// syncCount counts the syncs started so far. It is the counter for the random draws of their durations.
	syncCount    uint64
	baseSyncTime int64 // duration of the current sync without faults
	syncEnd      int64 // completion time of the current sync

	// Slow-disk faults multiply the sync time by syncScalePermille/1000, and add extraDelay and up to maxJitter.
	syncScalePermille, extraDelay, maxJitter int64
}

// procDisk is the disk state of one process. Once writeFailed is set, no further sync of that incarnation takes effect.
type procDisk struct {
	lastPosition  uint64 // last logRecord.position assigned
	syncRequested bool   // the process is syncing, or is in disk.waitingProcs
	wiped         bool   // the log was erased, and no record has become durable since
	writeFailed   bool   // a write of this incarnation has failed
	causedCrash   bool   // the process is down because of a failed write

	// applyDiskFaults derives the next three fields from the active faults.
	writesFail   bool
	maxLogBytes  int64
	misdirectPPM int64
}

// heldOutputs queues the outputs of a lane that wait for a log record to become durable. They leave in FIFO order.
type heldOutputs struct {
	outputs    []output // outputs[head:] are waiting
	head       int
	localCount int // number of waiting outputs of kind outLocal
}

// laneLog is the durable log of one lane. Records are numbered from 1 in the
// order they were logged.
type laneLog struct {
	records          []logRecord // durable and pending records that no summary has replaced
	loggedSeq        uint64      // sequence number of the last record logged
	requiredSeq      uint64      // last record that must be durable before new outputs may leave
	appendedSeq      uint64      // last record that reached the disk's queue
	syncRequestedSeq uint64      // last appended record that requires a sync
	syncingSeq       uint64      // last record that the current sync includes
	durableSeq       uint64      // last durable record
	stepRecords      []logRecord // records logged by the current step
	// pendingAppends has an entry for each step whose records have not yet reached the disk's queue, oldest first.
	pendingAppends []pendingAppend
}

// pendingAppend holds laneLog.loggedSeq and laneLog.requiredSeq as they were at the end of a step.
type pendingAppend struct{ loggedSeq, requiredSeq uint64 }

// logRecord is an entry of a laneLog. It is kept small, because a protocol can log tens of thousands of records between
// compactions.
type logRecord struct {
	seq      uint64
	env      *env // gives the endpoint and path of the node that logged the record
	content  any  // a protocols.WireMessage, or a *rawRecord in wire mode
	size     int32
	kind     logKind
	durable  bool
	state    recordState // whether the record can be read at the next start
	position uint64      // position in the log of the whole process, if it has several lanes
}

// rawRecord is an encoded log record.
type rawRecord struct {
	msgType *protocols.MessageType
	body    []byte
	state   *state // may be nil
}

type logKind uint8

const (
	logSync logKind = iota
	logLazy
	logCompact
)

// log adds a log record to the current step.
func (s *Sim) log(e *env, m protocols.WireMessage, kind logKind) {
	typ := s.typeIndex(m.Tag())
	if typ == 0 {
		s.fail(fmt.Errorf("netsim: node %d logs a message with tag %#04x, which is not in the table", e.self,
			uint16(m.Tag())))
		return
	}
	mt := s.types[typ].msgType
	body, err := m.MarshalMsg(s.scratch.body[:0])
	if err != nil {
		s.fail(fmt.Errorf("netsim: node %d cannot encode the record %s: %w", e.self, mt.Name, err))
		return
	}
	s.scratch.body = body[:0]
	l := e.lane
	g := &l.log
	g.loggedSeq++
	l.neverResetOutputSeq = true
	r := logRecord{seq: g.loggedSeq, env: e, content: m, size: int32(len(body)), kind: kind}
	held := heldState(m)
	if held != nil {
		held.wait()
		r.size += int32(held.size - held.syncedSize)
		held.job, held.syncedSize = nil, held.size
		l.proc.stats.LogBytes += uint64(held.size)
		l.proc.stats.SnapshotBytes += uint64(held.size)
	}
	switch m.(type) {
	case protocols.StateHolder, interface{ HoldsSmallState() }:
		l.proc.stats.SnapshotBytes += uint64(len(body))
	}
	if s.cfg.Wire {
		r.content = &rawRecord{msgType: mt, body: append([]byte(nil), body...), state: held}
	}
	g.stepRecords = append(g.stepRecords, r)
	if kind != logLazy {
		g.requiredSeq = g.loggedSeq
	}
	s.current.outputHash = foldHash(s.current.outputHash, s.contentHash(l.proc, mt, m, len(body))+uint64(kind))
	l.proc.stats.Records++
	l.proc.stats.LogBytes += uint64(len(body))
}

// scheduleLogAppend schedules the records of the current step to reach the disk's queue at time done.
func (s *Sim) scheduleLogAppend(l *lane, done int64) {
	g := &l.log
	g.records = append(g.records, g.stepRecords...)
	clear(g.stepRecords)
	g.stepRecords = g.stepRecords[:0]
	if len(g.records) > s.cfg.Log {
		s.fail(fmt.Errorf("netsim: the log of node %d lane %d has more than %d records; the protocol must call Env.Compact at its checkpoints",
			l.proc.node, l.index, s.cfg.Log))
		return
	}
	g.pendingAppends = append(g.pendingAppends, pendingAppend{g.loggedSeq, g.requiredSeq})
	if done <= s.now {
		s.onAppend(l, l.proc.incarnation)
		return
	}
	// A small event key puts the append ahead of the other events at the same time. The order is then the same whether
	// or not the logging step was executed ahead of time.
	s.push(l.host, event{
		at: done, key: 1<<40 + g.loggedSeq&(1<<tieKeySeqBits-1), src: l.id, dst: int32(l.proc.incarnation),
		kind: evLogAppend,
	})
}

// onAppend moves the records of one step into the disk's queue, and requests a sync if they need one.
func (s *Sim) onAppend(l *lane, inc uint32) {
	g, p := &l.log, l.proc
	if inc != p.incarnation || p.down {
		return
	}
	g.appendedSeq, g.syncRequestedSeq = g.pendingAppends[0].loggedSeq, g.pendingAppends[0].requiredSeq
	g.pendingAppends = append(g.pendingAppends[:0], g.pendingAppends[1:]...)
	if len(p.lanes) > 1 {
		p.disk.assignPositions(g)
	}
	if p.disk.maxLogBytes < unlimitedLogBytes && p.logBytes() > p.disk.maxLogBytes {
		s.scheduleDiskFailure(p)
	}
	if g.syncRequestedSeq <= g.durableSeq || p.disk.writeFailed {
		return
	}
	if prof := p.host.profile; prof == nil ||
		prof.Fsync == 0 && prof.PerRecord == 0 && prof.DiskPerByte == 0 && len(prof.SlowSyncs) == 0 {
		if h := p.host; h.disk.syncScalePermille == 1000 && h.disk.extraDelay == 0 && h.disk.maxJitter == 0 {
			p.stats.Fsyncs++
			if p.disk.writesFail {
				s.scheduleDiskFailure(p)
				return
			}
			s.selectRecordsToSync(p)
			for _, k := range p.lanes {
				s.markDurable(k)
			}
			return
		}
	}
	s.requestSync(p)
}

// assignPositions gives a lane's newly appended records their positions in the process's log, which is a single
// sequence for all lanes.
func (d *procDisk) assignPositions(g *laneLog) {
	first := len(g.records)
	for first > 0 && g.records[first-1].position == 0 && !g.records[first-1].durable {
		first--
	}
	for i := first; i < len(g.records) && g.records[i].seq <= g.appendedSeq; i++ {
		d.lastPosition++
		g.records[i].position = d.lastPosition
	}
}

// drawTornWritePosition picks the last unsynced record that survives a torn write in a multi-lane process. It returns
// the record's position, or 0 if none survives.
func (s *Sim) drawTornWritePosition(p *proc) uint64 {
	var list []uint64
	for _, l := range p.lanes {
		g := &l.log
		for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
			if r := &g.records[i]; r.position != 0 {
				list = append(list, r.position)
			}
		}
	}
	slices.Sort(list)
	k := uniformBelow(s.draw(drawTornWrite, p.id, 0, uint64(p.incarnation)), uint64(len(list))+1)
	if k == 0 {
		return 0
	}
	return list[k-1]
}

// lastSurvivingSeq returns the sequence number of the lane's last surviving record if the process's log is cut off
// after the given position. Durable records always survive.
func (g *laneLog) lastSurvivingSeq(position uint64) uint64 {
	for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
		if r := &g.records[i]; r.position != 0 && r.position <= position {
			return r.seq
		}
	}
	return g.durableSeq
}

func (s *Sim) requestSync(p *proc) {
	d := &p.host.disk
	if p.disk.syncRequested {
		return
	}
	p.disk.syncRequested = true
	if d.syncingProc != nil {
		d.waitingProcs = append(d.waitingProcs, p)
		return
	}
	s.beginSync(p)
}

func (s *Sim) beginSync(p *proc) {
	h := p.host
	d := &h.disk
	d.syncingProc = p
	var records, bytes int64
	s.selectRecordsToSync(p)
	for _, l := range p.lanes {
		g := &l.log
		for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
			if g.records[i].seq <= g.syncingSeq {
				records++
				bytes += int64(g.records[i].size) // includes the unsynced part of a snapshot
			}
		}
	}
	p.stats.Fsyncs++
	d.baseSyncTime = 0
	if h.profile != nil {
		// The argument 1 makes this random draw independent of the jitter draw in syncDuration, which passes 0.
		quantile := uniformBelow(s.draw(drawFsync, h.id, 1, d.syncCount), 1_000_000)
		d.baseSyncTime = ceilNanos(h.profile.SyncTime(records, bytes, int64(quantile))) + p.backgroundDiskDelay(s.now)
	}
	d.syncCount++
	s.scheduleSyncEnd(h, saturatingAdd(s.now, s.syncDuration(h)))
}

// onSynced completes the current sync and starts the next requested one.
func (s *Sim) onSynced(h *host) {
	d := &h.disk
	if d.syncingProc == nil || s.now != d.syncEnd {
		return // stale event: the sync completed early when a slow-disk fault ended
	}
	p := d.syncingProc
	d.syncingProc = nil
	p.disk.syncRequested = false
	again := false
	if p.disk.writesFail && !p.down && p.hasSyncingRecords() {
		s.scheduleDiskFailure(p)
	}
	if !p.down && !p.disk.writeFailed {
		for _, l := range p.lanes {
			s.markDurable(l)
			again = again || l.log.syncRequestedSeq > l.log.durableSeq
		}
	}
	if again {
		p.disk.syncRequested = true
		d.waitingProcs = append(d.waitingProcs, p)
	}
	if len(d.waitingProcs) > 0 {
		next := d.waitingProcs[0]
		d.waitingProcs = append(d.waitingProcs[:0], d.waitingProcs[1:]...)
		s.beginSync(next)
	}
}

// markDurable marks the synced records as durable, prunes the records that a durable summary replaces, and releases the
// outputs that waited for the sync.
func (s *Sim) markDurable(l *lane) {
	g := &l.log
	if g.syncingSeq <= g.durableSeq {
		return
	}
	compact := false
	for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
		if r := &g.records[i]; r.seq <= g.syncingSeq {
			r.durable = true
			compact = compact || r.kind == logCompact
			if ppm := l.proc.disk.misdirectPPM; ppm > 0 &&
				occursWithPPM(s.draw(drawMisdirect, l.proc.id, int32(l.index), r.seq<<1), ppm) {
				s.misdirectWrite(l, i)
			}
		}
	}
	g.durableSeq = g.syncingSeq
	l.proc.disk.wiped = false // the next restart can recover from the log
	if compact {
		g.compact()
	}
	n := l.heldOutputs.head
	for n < len(l.heldOutputs.outputs) && l.heldOutputs.outputs[n].requiredRecord <= g.durableSeq {
		o := &l.heldOutputs.outputs[n]
		if s.causalGraph != nil {
			s.recordDurable(o)
		}
		switch {
		case o.kind == outLocal:
			l.heldOutputs.localCount--
			s.deliverLocal(l, o, max(o.workDoneAt+ceilNanos(o.offsetPicos), s.now))
		default:
			s.sendToRecipients(l, o, s.now)
		}
		n++
	}
	if n-l.heldOutputs.head > 0 && l.blockedOnDisk(s) && (l.inbox.count > 0 || l.timers.len() > 0) {
		s.scheduleWake(l, max(s.now, l.busyUntil))
	}
	if n == len(l.heldOutputs.outputs) {
		clear(l.heldOutputs.outputs)
		l.heldOutputs.outputs, l.heldOutputs.head = l.heldOutputs.outputs[:0], 0
	} else {
		l.heldOutputs.head = n
		if n > 64 && n > len(l.heldOutputs.outputs)/2 {
			k := copy(l.heldOutputs.outputs, l.heldOutputs.outputs[n:])
			clear(l.heldOutputs.outputs[k:])
			l.heldOutputs.outputs, l.heldOutputs.head = l.heldOutputs.outputs[:k], 0
		}
	}
}

// compact drops the records that a durable summary (see Env.Compact) replaces: the earlier records of the same endpoint
// and protocol instance.
func (g *laneLog) compact() {
	type owner struct {
		ep   int32
		path string
	}
	from := make(map[owner]uint64) // last durable summary
	for i := range g.records {
		if r := &g.records[i]; r.kind == logCompact && r.durable {
			from[owner{r.env.endpoint, r.env.path}] = r.seq
		}
	}
	keep := g.records[:0]
	for i := range g.records {
		if r := &g.records[i]; r.seq >= from[owner{r.env.endpoint, r.env.path}] {
			keep = append(keep, *r)
		}
	}
	clear(g.records[len(keep):])
	g.records = keep
}

// crash discards the records after lastSurviving, or all records if wipe is set.
func (g *laneLog) crash(lastSurviving uint64, wipe bool) {
	keep := g.records[:0]
	for i := range g.records {
		if r := g.records[i]; r.seq <= lastSurviving && !wipe {
			r.durable = true
			keep = append(keep, r)
		}
	}
	clear(g.records[len(keep):])
	// Sequence numbers continue, so that records of different incarnations cannot be confused. All progress counters
	// advance to the last sequence number, because lost records are no longer pending.
	d := g.loggedSeq
	*g = laneLog{
		records: keep, loggedSeq: d, requiredSeq: d, appendedSeq: d, syncRequestedSeq: d, syncingSeq: d, durableSeq: d,
	}
	g.compact()
}

// bootRecords returns the log records that a node or client reads when its lane starts.
func (s *Sim) bootRecords(l *lane, ep int32) []protocols.Record {
	var out []protocols.Record
	for i := range l.log.records {
		r := &l.log.records[i]
		if r.env.endpoint != ep {
			continue
		}
		m, _ := r.content.(protocols.WireMessage)
		if raw, ok := r.content.(*rawRecord); ok {
			var err error
			if m, err = protocols.DecodeMessage(raw.msgType, raw.body); err != nil {
				s.fail(fmt.Errorf("netsim: a record of node %d does not decode: %w", l.proc.node, err))
				return nil
			}
			if raw.state != nil {
				m.(protocols.StateHolder).Hold(raw.state)
			}
		}
		out = append(out, protocols.Record{Path: r.env.path, Message: m})
	}
	return out
}

// blockedOnDisk reports whether the lane has reached its limit of outputs that wait for the disk.
func (l *lane) blockedOnDisk(s *Sim) bool {
	return len(l.heldOutputs.outputs)-l.heldOutputs.head >= s.cfg.Inbox
}

// selectRecordsToSync includes all appended records of a process in the sync that is starting. If lazyTailFailpoint
// fires, the records at the end of the log that were written with LogLazily are left out.
func (s *Sim) selectRecordsToSync(p *proc) {
	if len(p.lanes) == 1 {
		s.selectLaneRecordsToSync(p.lanes[0])
		return
	}
	forced, lazy := uint64(0), false
	for _, l := range p.lanes {
		g := &l.log
		for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
			if r := &g.records[i]; r.seq <= g.syncRequestedSeq {
				forced = max(forced, r.position)
				break
			}
		}
	}
	for _, l := range p.lanes {
		g := &l.log
		g.syncingSeq = g.appendedSeq
		lazy = lazy || g.lastSurvivingSeq(forced) < g.appendedSeq
	}
	if s.failpoints != nil && lazy && forced > 0 && s.hitFailpoint(p.lanes[0].endpoint, &lazyTailFailpoint) {
		for _, l := range p.lanes {
			l.log.syncingSeq = l.log.lastSurvivingSeq(forced)
		}
	}
}

// selectLaneRecordsToSync is selectRecordsToSync for a process with one lane.
func (s *Sim) selectLaneRecordsToSync(l *lane) {
	g := &l.log
	g.syncingSeq = g.appendedSeq
	if s.failpoints != nil && g.appendedSeq > g.syncRequestedSeq && g.syncRequestedSeq > g.durableSeq &&
		s.hitFailpoint(l.endpoint, &lazyTailFailpoint) {
		g.syncingSeq = g.syncRequestedSeq
	}
}
