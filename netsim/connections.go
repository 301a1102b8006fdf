// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// connectionState holds the state that persists between the messages of each connection.
type connectionState struct {
	// lastArrival holds each connection's latest arrival time, which keeps messages in order despite varying delays.
	lastArrival connTable
	// lastAdmission holds the end of each connection's latest admission, which keeps messages in order across cores.
	lastAdmission connTable
	// inLossBurst records, for each pair of processes, whether the last datagram packet was lost.
	inLossBurst map[uint64]bool
}

// connTable stores until when each connection (source process, destination process, class) is occupied. An entry in the
// past is equivalent to no entry. A dense table is one array per class in use, with 8 bytes per pair. Other runs use a
// hash table that evicts expired entries, so its size is proportional to the connections with messages in flight.
type connTable struct {
	procCount    int // 0 selects the hash table
	denseByClass [protocols.NumClasses][]int64
	hashEntries  []connEntry
	usedEntries  int
}

type connEntry struct {
	key       uint64 // 0 marks an empty entry
	busyUntil int64
}

// A run has a dense table up to these numbers of processes. Clients do not connect to each other, so with many client
// processes most of a dense table would be unused.
const (
	maxProcsForDenseTable   = 4096
	maxClientsForDenseTable = 1024
)

func newConnTable(procs []*proc) connTable {
	clients := 0
	for _, p := range procs {
		if p.pool != nil {
			clients++
		}
	}
	if len(procs) > maxProcsForDenseTable || clients > maxClientsForDenseTable {
		return connTable{}
	}
	return connTable{procCount: len(procs)}
}

func (t *connTable) isDense() bool { return t.procCount > 0 }

// busyUntil returns a pointer to the time until which a connection is occupied. For an idle connection, this is an
// arbitrary past time. The pointer is valid until the next call.
func (t *connTable) busyUntil(src, dst int32, class protocols.Class, now int64) *int64 {
	if t.isDense() {
		d := t.denseByClass[class]
		if d == nil {
			d = make([]int64, t.procCount*t.procCount)
			for i := range d {
				d[i] = -1
			}
			t.denseByClass[class] = d
		}
		return &d[int(src)*t.procCount+int(dst)]
	}
	return t.busyUntilInHashTable(uint64(src)<<34|uint64(dst)<<4|uint64(class)<<1|1, now)
}

func (t *connTable) busyUntilInHashTable(key uint64, now int64) *int64 {
	if 2*(t.usedEntries+1) > len(t.hashEntries) {
		t.rebuild(now)
	}
	mask := uint64(len(t.hashEntries) - 1)
	for i := mix64(key) & mask; ; i = (i + 1) & mask {
		switch c := &t.hashEntries[i]; c.key {
		case key:
			return &c.busyUntil
		case 0:
			c.key, c.busyUntil = key, -1
			t.usedEntries++
			return &c.busyUntil
		}
	}
}

// resetProcess marks all connections from and to a process as idle.
func (t *connTable) resetProcess(proc int32) {
	for _, d := range t.denseByClass {
		if d == nil {
			continue
		}
		for i := range t.procCount {
			d[int(proc)*t.procCount+i], d[i*t.procCount+int(proc)] = -1, -1
		}
	}
	for i := range t.hashEntries {
		if c := &t.hashEntries[i]; int32(c.key>>34) == proc || int32(c.key>>4&(1<<30-1)) == proc {
			c.busyUntil = -1 // an unused entry (key 0) may match too, which is harmless
		}
	}
}

func (t *connTable) rebuild(now int64) {
	live := 0
	for i := range t.hashEntries {
		if c := &t.hashEntries[i]; c.key != 0 && c.busyUntil >= now {
			live++
		}
	}
	size := 64
	for size < 4*(live+1) {
		size *= 2
	}
	old := t.hashEntries
	t.hashEntries, t.usedEntries = make([]connEntry, size), 0
	for i := range old {
		if c := &old[i]; c.key != 0 && c.busyUntil >= now {
			*t.busyUntilInHashTable(c.key, now) = c.busyUntil
		}
	}
}

// connectionBusyUntil calls t.busyUntil for the connection that carries a message to dst.
func (s *Sim) connectionBusyUntil(t *connTable, pl *payload, dst int32) *int64 {
	return t.busyUntil(s.endpoints[pl.src].proc.id, s.endpoints[dst].proc.id, pl.msgType.Class, s.globalTime())
}

// connectionKey returns the key of the connection that carries a message copy.
func (s *Sim) connectionKey(pl *payload, dst int32) uint64 {
	return flowKey(s.endpoints[pl.src].proc, s.endpoints[dst].proc, pl.msgType.Class)
}

// arrivalBound gives an upper bound on the arrival time of all messages that a process has sent, per traffic class:
//
//	lastDeparture + pathTable.maxDelay + postponedCount nanoseconds
//
// Normally, a message's last packet arrives at most maxDelay after it departs. A message that is postponed to stay
// behind its predecessor arrives its own transmission time plus 1 ns after the predecessor. It also departed at least
// that transmission time after the predecessor, so each postponement adds at most 1 ns to the bound.
type arrivalBound struct {
	lastDeparture [protocols.NumClasses]int64 // departure time of the latest packet
	// postponedCount counts the arrivals that inOrderArrivalTime has postponed. It is reset when no message of the
	// traffic class is in flight.
	postponedCount [protocols.NumClasses]int64
}

// inOrderArrivalTime postpones an arrival time, if necessary, so that the message's first packet arrives after the last
// packet of the previous message on the connection. Reading the large connection table usually misses the CPU cache, so
// the read is skipped if arrivalBound shows that all earlier messages have arrived.
func (s *Sim) inOrderArrivalTime(pl *payload, dst int32, at int64) int64 {
	src := s.endpoints[pl.src].proc
	class := pl.msgType.Class
	last := s.connectionBusyUntil(&s.conns.lastArrival, pl, dst)
	if at <= pl.previousDeparture || at-pl.previousDeparture <= s.paths.maxDelay+src.arrivalBound.postponedCount[class] {
		if at <= *last {
			at = *last + 1
			src.arrivalBound.postponedCount[class]++
		}
	}
	*last = at + pl.firstToLastPacketTime
	return at
}

// recordPreviousDeparture sets pl.previousDeparture, which lets inOrderArrivalTime skip a read of the connection table.
// The field is left unknown if departure times are only determined after sending, or if two recipients may share a
// connection.
func (s *Sim) recordPreviousDeparture(p *proc, pl *payload, gi *groupInfo) {
	class := pl.msgType.Class
	if s.trackInFlight || p.host.sharedNIC || s.cfg.Transport != Stream || gi != nil && gi.hasPooledClients {
		return // previousDeparture stays at MaxInt64, which means unknown
	}
	pl.previousDeparture = p.arrivalBound.lastDeparture[class]
	if s.now > pl.previousDeparture && s.now-pl.previousDeparture > s.paths.maxDelay+p.arrivalBound.postponedCount[class] {
		p.arrivalBound.postponedCount[class] = 0 // no message is in flight
	}
}
