// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// connectionState is the state that one message leaves for the next message between the same processes.
type connectionState struct {
	lastArrival   connTable       // keeps arrivals in order despite jitter and delay faults
	lastAdmission connTable       // keeps messages in order despite parallel admission
	inLossBurst   map[uint64]bool // whether the last datagram packet was lost, by pair of processes
}

// connTable stores until when each connection (source process, destination process, class) is occupied. An entry in the
// past is equivalent to no entry. Up to maxDenseProcs processes, the table is one array per class in use, with 8 bytes
// per pair. Larger runs use a hash table that evicts expired entries, so its size is proportional to the connections
// with messages in flight.
type connTable struct {
	procs     int
	dense     [protocols.NumClasses][]int64
	cells     []connCell
	usedCells int
}

type connCell struct {
	key       uint64 // 0 marks an empty cell
	busyUntil int64
}

const maxDenseProcs = 4096

// at returns the cell of a connection. The cell of an idle connection holds an arbitrary past time. The pointer is
// valid until the next call.
func (t *connTable) at(src, dst int32, class protocols.Class, now int64) *int64 {
	if t.procs <= maxDenseProcs {
		d := t.dense[class]
		if d == nil {
			d = make([]int64, t.procs*t.procs)
			for i := range d {
				d[i] = -1
			}
			t.dense[class] = d
		}
		return &d[int(src)*t.procs+int(dst)]
	}
	return t.cell(uint64(src)<<34|uint64(dst)<<4|uint64(class)<<1|1, now)
}

func (t *connTable) cell(key uint64, now int64) *int64 {
	if 2*(t.usedCells+1) > len(t.cells) {
		t.rebuild(now)
	}
	mask := uint64(len(t.cells) - 1)
	for i := mix(key) & mask; ; i = (i + 1) & mask {
		switch c := &t.cells[i]; c.key {
		case key:
			return &c.busyUntil
		case 0:
			c.key, c.busyUntil = key, -1
			t.usedCells++
			return &c.busyUntil
		}
	}
}

// resetProcess marks all connections from and to a process as idle.
func (t *connTable) resetProcess(proc int32) {
	for _, d := range t.dense {
		if d == nil {
			continue
		}
		for i := range t.procs {
			d[int(proc)*t.procs+i], d[i*t.procs+int(proc)] = -1, -1
		}
	}
	for i := range t.cells {
		if c := &t.cells[i]; int32(c.key>>34) == proc || int32(c.key>>4&(1<<30-1)) == proc {
			c.busyUntil = -1 // harmless if the cell is empty
		}
	}
}

func (t *connTable) rebuild(now int64) {
	live := 0
	for i := range t.cells {
		if c := &t.cells[i]; c.key != 0 && c.busyUntil >= now {
			live++
		}
	}
	size := 64
	for size < 4*(live+1) {
		size *= 2
	}
	old := t.cells
	t.cells, t.usedCells = make([]connCell, size), 0
	for i := range old {
		if c := &old[i]; c.key != 0 && c.busyUntil >= now {
			*t.cell(c.key, now) = c.busyUntil
		}
	}
}

// connectionCell returns the cell of a copy's connection in a table.
func (s *Sim) connectionCell(t *connTable, pl *payload, dst int32) *int64 {
	return t.at(s.endpoints[pl.src].proc.id, s.endpoints[dst].proc.id, pl.msgType.Class, s.globalTime())
}

// connectionKey returns the key of the connection that carries a copy.
func (s *Sim) connectionKey(pl *payload, dst int32) uint64 {
	return flowKey(s.endpoints[pl.src].proc, s.endpoints[dst].proc, pl.msgType.Class)
}

// arrivalBound bounds when the messages that a process has sent will arrive, per traffic class.
//
// The last packet of a message normally arrives at departure + floor + jitter. If the message is clamped behind its
// predecessor, it arrives one nanosecond plus its own transmission time after the predecessor, which departed at least
// that transmission time earlier. By induction, no arrival is later than lastDeparture + pathTable.maxDelay + clamps.
type arrivalBound struct {
	lastDeparture [protocols.NumClasses]int64 // departure time of the latest packet
	clamps        [protocols.NumClasses]int64 // copies postponed by orderedArrival since the class was last idle
}

// orderedArrival returns at, postponed if necessary so that the message's first packet arrives after the last packet of
// its predecessor on the connection. The connection table is large and rarely cached, so it is not read if all earlier
// messages of this sender and class must have arrived by then (see arrivalBound).
func (s *Sim) orderedArrival(pl *payload, dst int32, at int64) int64 {
	src := s.endpoints[pl.src].proc
	class := pl.msgType.Class
	last := s.connectionCell(&s.conns.lastArrival, pl, dst)
	if at <= pl.previousDeparture || at-pl.previousDeparture <= s.paths.maxDelay+src.arrivalBound.clamps[class] {
		if at <= *last {
			at = *last + 1
			src.arrivalBound.clamps[class]++
		}
	}
	*last = at + pl.packetSpan
	return at
}

// recordPreviousDeparture stores in a payload when the sender's previous packet of the same class departed, which lets
// orderedArrival skip the connection table. It does so only if departure times are known at the time of sending, and no
// two copies of the payload share a connection.
func (s *Sim) recordPreviousDeparture(p *proc, pl *payload, gi *groupInfo) {
	class := pl.msgType.Class
	if s.trackCopies || p.host.sharedNIC || s.cfg.Transport != Stream || gi != nil && gi.hasPooledClients {
		return // previousDeparture stays at MaxInt64, which means unknown
	}
	pl.previousDeparture = p.arrivalBound.lastDeparture[class]
	if s.now > pl.previousDeparture && s.now-pl.previousDeparture > s.paths.maxDelay+p.arrivalBound.clamps[class] {
		p.arrivalBound.clamps[class] = 0 // no message is in flight
	}
}
