// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// counters holds a host's monotonically increasing counters.
type counters struct {
	framesIn, framesOut, bytesIn, bytesOut       [protocols.NumClasses]atomic.Uint64
	badSeal, badFrame, refused, dropped          atomic.Uint64
	noRoute, reportedGaps, connects, disconnects atomic.Uint64
	clockJumps                                   atomic.Uint64
	handledItems, firedTimers                    atomic.Uint64
	shards                                       [numCounterShards]counterShard
	shardsAssigned                               atomic.Uint32 // number of shard assignments, for round-robin selection
	sentByType                                   typeCounts
}

// numCounterShards is the number of shards of the operation counters.
const numCounterShards = 16

// counterShard counts the operations of a subset of the goroutines, so that they do not all contend for one cache line.
type counterShard struct {
	ops [protocols.NumOps]atomic.Uint64
	_   [128]byte
}

func (s *counterShard) countOp(op protocols.Op, _ int) { s.ops[op].Add(1) }

// newOpCounter returns an auth.Charge for one goroutine. It counts operations in a shard that is chosen round-robin.
func (c *counters) newOpCounter() auth.Charge {
	return c.shards[c.shardsAssigned.Add(1)%numCounterShards].countOp
}

// Stats is a snapshot of a host's counters.
type Stats struct {
	FramesIn, FramesOut, BytesIn, BytesOut [protocols.NumClasses]uint64
	// BadSeal counts messages that failed authentication, BadFrame counts connections closed because of a malformed
	// frame, and Refused counts rejected connections.
	BadSeal, BadFrame, Refused uint64
	// Dropped counts messages lost to a full queue or a broken connection, NoRoute counts messages for nodes that are
	// not connected, and Gaps counts losses reported by peers.
	Dropped, NoRoute, Gaps uint64
	// Connects and Disconnects count opened and closed connections. Only connections that completed the handshake count.
	Connects, Disconnects uint64
	// ClockJumps counts jumps of the wall clock by half a second or more.
	ClockJumps uint64
	// Steps counts the inbox items that lanes have handled, and Timers counts the timers that have fired.
	Steps, Timers uint64
	// Ops counts, by kind, the operations whose cost the nodes report, such as MACs and signatures.
	Ops [protocols.NumOps]uint64
	// LogSyncs, LogBytes and LogAlive are the write-ahead log's number of syncs, total bytes and live bytes.
	LogSyncs           uint64
	LogBytes, LogAlive int64
}

// Stats reads the counters.
func (h *Host) Stats() Stats {
	var s Stats
	c := &h.counters
	for i := range s.FramesIn {
		s.FramesIn[i], s.FramesOut[i] = c.framesIn[i].Load(), c.framesOut[i].Load()
		s.BytesIn[i], s.BytesOut[i] = c.bytesIn[i].Load(), c.bytesOut[i].Load()
	}
	s.BadSeal, s.BadFrame, s.Refused = c.badSeal.Load(), c.badFrame.Load(), c.refused.Load()
	s.Dropped, s.NoRoute, s.Gaps = c.dropped.Load(), c.noRoute.Load(), c.reportedGaps.Load()
	s.Connects, s.Disconnects = c.connects.Load(), c.disconnects.Load()
	s.ClockJumps = c.clockJumps.Load()
	s.Steps, s.Timers = c.handledItems.Load(), c.firedTimers.Load()
	for i := range s.Ops {
		for k := range c.shards {
			s.Ops[i] += c.shards[k].ops[i].Load()
		}
	}
	if h.log != nil {
		s.LogSyncs = h.log.Syncs()
		s.LogBytes, s.LogAlive = h.log.Size()
	}
	return s
}
