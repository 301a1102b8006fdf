// SPDX-License-Identifier: Apache-2.0

package node

import "github.com/edgebft/edgebft/experiments/scenario"

const (
	// noOperation is ordered like any other operation, and every application rejects it.
	noOperation = "\x00edgebft/noop"
	// strandedTicks is the number of seconds for which a relay waits for the first block of an epoch.
	strandedTicks = 3
	// stalledTicks is the number of seconds for which a relay stays behind an idle ledger before it orders stateEvery
	// no-ops. The replicas certify a state within that many blocks.
	stalledTicks = 20
	stateEvery   = 16
)

// firstBlock gets a stranded relay a state on an idle ledger. Replicas can serve a state only after the first block of
// their epoch, so a relay that cannot reach the start of the epoch by blocks orders one no-op.
type firstBlock struct {
	order     func(op []byte, done func([]byte, error))
	requested uint64 // the last epoch with a no-op
	applied   uint64 // the relay's height at the last tick
	ticks     int    // at that height
	stall     stall
}

// stall detects a relay that stays behind an idle ledger. Its blocks are then pruned, and the replicas have no certified
// state, as after a restart of all of them.
type stall struct {
	applied, head uint64
	ticks         int
	reported      bool
}

// tick reports a stall, at most once for each height of the relay.
func (s *stall) tick(applied, head uint64) bool {
	if applied != s.applied {
		*s = stall{applied: applied}
	}
	if head != s.head {
		s.head, s.ticks = head, 0
	}
	if s.ticks++; applied >= head || s.ticks < stalledTicks || s.reported {
		return false
	}
	s.reported = true
	return true
}

// requestFirstBlock runs on a relay's lane once a second.
func (f *follower) requestFirstBlock() {
	b, s, trail := &f.firstBlock, f.core.Status(), f.core.Trail()
	if b.stall.tick(s.Applied, s.Head) && f.system.cluster.optionsAt(trail.Record()).Int(scenario.BlockOption) == 1 {
		for range stateEvery {
			b.order([]byte(noOperation), func([]byte, error) {})
		}
	}
	if s.Applied != b.applied || s.Applied >= trail.Begun() || s.Head > trail.Begun() || b.requested == s.Epoch {
		b.applied, b.ticks = s.Applied, 0
		return
	}
	if b.ticks++; b.ticks < strandedTicks || f.system.cluster.optionsAt(trail.Record()).Int(scenario.BlockOption) != 1 {
		return
	}
	b.requested = s.Epoch
	b.order([]byte(noOperation), func(_ []byte, err error) {
		if err != nil { // it was not sent
			b.requested = 0
		}
	})
}
