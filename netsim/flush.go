// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// maxFlushMessages is the maximum number of messages in one flush.
const maxFlushMessages = 16

// peerTableSlots is the size of a lane's table of socket writes (flushes) that further unicasts can join. Peers that
// map to the same slot evict each other, which costs an extra write.
const peerTableSlots = 64

// flushTable holds the open flushes of a lane. A message can join only a flush of the current busy period, which is a
// sequence of steps without idle time between them.
type flushTable struct {
	busyPeriod uint32       // number of the current busy period
	unicast    []flushState // indexed by the peer's process id modulo peerTableSlots
	multicast  [2]groupFlush
}

// flushState is an open flush: a socket write that further messages can join.
type flushState struct {
	peer       int32
	busyPeriod uint32
	bytes      int64 // total size of the frames in the flush
	count      uint16
}

// groupFlush is a socket write that further broadcasts to the same group can still join.
type groupFlush struct {
	group *groupInfo
	flushState
}

// joinUnicast adds a message to an open flush that reaches the peer, or opens a new flush. It returns nil for
// datagrams, each of which takes its own write and read.
func (t *flushTable) joinUnicast(transport Transport, peer int32, to protocols.NodeID) *flushState {
	if transport == Datagram {
		return nil
	}
	for i := range t.multicast {
		if f := &t.multicast[i]; f.group != nil && f.busyPeriod == t.busyPeriod && f.group.has(to) &&
			f.count < maxFlushMessages {
			f.count++
			return &f.flushState
		}
	}
	if len(t.unicast) == 0 {
		t.unicast = make([]flushState, peerTableSlots)
	}
	f := &t.unicast[peer&(peerTableSlots-1)]
	if f.peer == peer && f.busyPeriod == t.busyPeriod && f.count < maxFlushMessages {
		f.count++
		return f
	}
	*f = flushState{peer: peer, busyPeriod: t.busyPeriod, count: 1}
	return f
}

// joinMulticast is like joinUnicast, but for a broadcast.
func (t *flushTable) joinMulticast(transport Transport, gi *groupInfo) *flushState {
	if transport == Datagram {
		return nil
	}
	for i := range t.multicast {
		if f := &t.multicast[i]; f.group != nil && f.group.hash == gi.hash {
			if f.busyPeriod == t.busyPeriod && f.count < maxFlushMessages {
				f.count++
				return &f.flushState
			}
			f.flushState = flushState{busyPeriod: t.busyPeriod, count: 1}
			return &f.flushState
		}
	}
	t.multicast[1] = t.multicast[0]
	t.multicast[0] = groupFlush{group: gi, flushState: flushState{busyPeriod: t.busyPeriod, count: 1}}
	return &t.multicast[0].flushState
}

// maxTurnSteps is the number of messages that a real event loop handles before it writes its output.
const maxTurnSteps = 64

// turn is a sequence of steps whose input a real event loop would take at once, and whose output it would write at once.
type turn struct {
	start, firstStepEnd int64
	steps               int
}

// add appends a step, or begins the next turn with it. ready is the arrival time of its input.
func (t *turn) add(ready, start, end int64) {
	t.steps++
	if ready > t.firstStepEnd || t.steps > maxTurnSteps {
		*t = turn{start, end, 1}
	}
}

// turnBusyUntil returns the end of the running step if the turn that wrote a flow's unsent data has not ended, and
// otherwise a time that has passed.
func (s *Sim) turnBusyUntil(f *flow) int64 {
	m := f.firstUnsent()
	if m == nil {
		return 0
	}
	if l := f.from.lanes[s.slabs.payloads.get(m.ref).lane]; m.sentAt >= l.turn.start {
		return l.busyUntil
	}
	return 0
}
