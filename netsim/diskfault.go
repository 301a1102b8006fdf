// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Disk faults. A process whose log write fails stops, because it could not make any further vote durable. It restarts
// from its durable records when the fault ends. A process that finds a corrupt record at startup cannot determine how
// much else is missing, so it boots as Wiped.
//
// A misdirected write is reported as successful and leaves the record's content intact, so a content checksum cannot
// detect it. The modelled log has three further safeguards:
//
//   - Each checksum covers the record's number and position, which exposes a record written over another.
//   - Record numbers are consecutive, which exposes a missing record in the middle.
//   - The log header stores the last synced number. Otherwise a misdirected last record would look like the end of
//     the log, and the process would continue without a vote that it has sent. The sync time includes this write.

// recordState is the condition of a log record on disk.
type recordState uint8

const (
	recordIntact      recordState = iota
	recordCorrupt                 // the record fails its checksum
	recordMissing                 // the record was written elsewhere, so its position holds old data
	recordOverwritten             // a misdirected write has replaced the record
)

func (r recordState) String() string {
	return [...]string{"intact", "damaged", "missing from its place", "overwritten by another one"}[r]
}

// misdirectWrite moves record i, which the disk has just reported as durable, to a wrong position. It either overwrites
// another record, or lands where it is never read, such as the position of a future record.
func (s *Sim) misdirectWrite(l *lane, i int) {
	g := &l.log
	g.records[i].state = recordMissing
	j := int(uniformBelow(s.draw(drawMisdirect, l.proc.id, int32(l.index), g.records[i].seq<<1|1),
		uint64(len(g.records))))
	if r := &g.records[j]; j != i && r.durable && r.state != recordMissing {
		r.state = recordOverwritten
	}
}

// corruptRecords corrupts each durable record of a process with probability ppm.
func (s *Sim) corruptRecords(p *proc, ppm int64) {
	for _, l := range p.lanes {
		for i := range l.log.records {
			if r := &l.log.records[i]; r.durable &&
				occursWithPPM(s.draw(drawDiskCorrupt, p.id, int32(l.index), r.seq), ppm) {
				r.state = recordCorrupt
			}
		}
	}
}

// firstUnreadableRecord returns the first record that is not intact, or nil.
func (p *proc) firstUnreadableRecord() *logRecord {
	for _, l := range p.lanes {
		for i := range l.log.records {
			if r := &l.log.records[i]; r.state != recordIntact {
				return r
			}
		}
	}
	return nil
}

// logRecordTypeName names the type of a record.
func (s *Sim) logRecordTypeName(r *logRecord) string {
	if raw, ok := r.content.(*rawRecord); ok {
		return raw.msgType.Name
	}
	return s.types[s.typeIndex(r.content.(protocols.WireMessage).Tag())].msgType.Name
}

// logBytes returns the total size of the records that a process has appended to its log.
func (p *proc) logBytes() int64 {
	sum := int64(0)
	for _, l := range p.lanes {
		for i := range l.log.records {
			if r := &l.log.records[i]; r.seq <= l.log.appendedSeq {
				sum += int64(r.size)
			}
		}
	}
	return sum
}

// hasSyncingRecords reports whether the current sync includes any record of the process.
func (p *proc) hasSyncingRecords() bool {
	for _, l := range p.lanes {
		if l.log.syncingSeq > l.log.durableSeq {
			return true
		}
	}
	return false
}

// applyDiskFaults recomputes the disk state of a process from the active faults.
func (s *Sim) applyDiskFaults(p *proc) {
	p.disk.writesFail, p.disk.maxLogBytes, p.disk.misdirectPPM = false, unlimitedLogBytes, 0
	for _, x := range s.faults.all {
		if !x.active {
			continue
		}
		for i, q := range x.procs {
			switch {
			case q != p:
			case x.Kind == FaultDiskError:
				p.disk.writesFail = true
			case x.Kind == FaultDiskFull:
				p.disk.maxLogBytes = min(p.disk.maxLogBytes, x.maxLogBytes[i])
			case x.Kind == FaultDiskMisdirect:
				p.disk.misdirectPPM = min(p.disk.misdirectPPM+x.PPM, 1_000_000)
			}
		}
	}
}

const unlimitedLogBytes = int64(1)<<62 - 1

// scheduleDiskFailure stops a process that cannot write its log. Outputs that wait for the log are never sent. The
// crash is a separate event, because a disk can fail in the middle of a step.
func (s *Sim) scheduleDiskFailure(p *proc) {
	if p.disk.writeFailed {
		return
	}
	p.disk.writeFailed = true
	s.queue.push(event{at: s.now, key: 1<<33 + uint64(p.id), src: p.id, dst: int32(p.incarnation), kind: evDiskFailure})
}

// onDiskFailure crashes the incarnation whose log write failed.
func (s *Sim) onDiskFailure(p *proc, inc uint32) {
	if p.down || p.incarnation != inc {
		return
	}
	why := "its disk does not take a write"
	if !p.disk.writesFail {
		why = "its disk is full"
	}
	s.traceFault(p.node, fmt.Sprintf("node %d stops: %s", p.node, why))
	s.crash(p, false)
	p.disk.causedCrash = true
}

// endDiskFault restarts the processes that a disk fault stopped, if their disks work again.
func (s *Sim) endDiskFault(x *faultState) {
	for _, p := range x.procs {
		s.applyDiskFaults(p)
		if p.down && p.disk.causedCrash && !p.disk.writesFail && p.disk.maxLogBytes == unlimitedLogBytes {
			s.recoverProc(p, false, false)
		}
	}
}

// traceFault puts a fault into the trace.
func (s *Sim) traceFault(node protocols.NodeID, note string) {
	if s.trace.ring != nil {
		s.trace.ring.add(RecordFault, 0, s.now, s.now, node, protocols.Nobody, 0, 0, 0)
	}
	if s.trace.hasSink {
		now := protocols.Time(s.now)
		s.scratch.record = Record{
			Kind: RecordFault, At: now, End: now, Ready: now, Process: -1, Node: node, Peer: protocols.Nobody,
			Note: note,
		}
		s.writeToSink()
	}
}
