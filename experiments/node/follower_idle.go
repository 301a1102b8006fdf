// SPDX-License-Identifier: Apache-2.0

package node

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// strandedTicks is the number of seconds for which a relay waits for the first block of an epoch.
const strandedTicks = 3

// padAfter is follow.Config.PadAfter. Later relays wait longer, so that usually only the first one pads.
func (f *follower) padAfter() time.Duration {
	rank := cluster.RelayIDs(f.enrolment.Load().Relays).Index(f.id)
	return time.Duration(2+5*rank) * time.Second
}

// firstBlock forces the first block of an epoch on an idle ledger. Replicas can serve a state only after that block, so
// a relay that needs a state transfer to reach the epoch orders one no-op. After a key has been retired, relays order a
// whole block of no-ops, because any follower may hold a certificate that depends on that key.
type firstBlock struct {
	order     func(op []byte, done func([]byte, error))
	requested uint64 // the last epoch with a no-op
	applied   uint64 // the relay's height at the last tick
	ticks     int    // ticks spent at that height
}

// requestFirstBlock runs on a relay's lane once a second.
func (f *follower) requestFirstBlock() {
	b, s, trail := &f.firstBlock, f.core.Status(), f.core.Trail()
	confirmed := f.core.Confirmed() == nil && (s.Applied == 0 || !retiresKey(trail.At(s.Applied), trail.Record()))
	if s.Applied != b.applied || confirmed && s.Applied >= trail.Begun() || s.Head > trail.Begun() || b.requested == s.Epoch {
		b.applied, b.ticks = s.Applied, 0
		return
	}
	block := cluster.OptionsAt(cluster.Of(f.system), trail.Record()).Int(scenario.BlockOption)
	if b.ticks++; confirmed && (b.ticks < strandedTicks || block != 1) {
		return
	}
	b.requested = s.Epoch
	f.orderNoOps(min(int(block), padding.MaxBlock))
}

// orderNoOps orders at most n no-ops in sequence, until the epoch has a block.
func (f *follower) orderNoOps(n int) {
	f.firstBlock.order([]byte(padding.NoOp), func(_ []byte, err error) {
		if err != nil { // it was not sent
			f.firstBlock.requested = 0
		} else if n > 1 && f.core.Status().Head <= f.core.Trail().Begun() {
			f.orderNoOps(n - 1)
		}
	})
}

// retiresKey reports whether a later record lacks the key of a member of an earlier one.
func retiresKey(earlier, later *epoch.Record) bool {
	return slices.ContainsFunc(earlier.Members, func(then epoch.Member) bool {
		now := later.Member(then.ID)
		return now == nil || now.Verify != then.Verify
	})
}
