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

// firstBlockWaitSeconds is the number of seconds for which a relay waits for the first block of an epoch.
const firstBlockWaitSeconds = 3

// blockPaddingDelay returns how long this relay waits before it fills an incomplete block with no-ops
// (follow.Config.PadAfter). Relays later in the list wait longer, so that usually only the first relay does so.
func (f *follower) blockPaddingDelay() time.Duration {
	return padding.Delay(cluster.RelayIDs(f.enrolment.Load().Relays).Index(f.id))
}

// firstBlockTrigger makes an idle ledger produce the first block of an epoch. There are two cases:
//   - A relay needs a state transfer to reach the epoch. Replicas can serve a state only after the first block, so the
//     relay submits one no-op.
//   - A member's key has been retired. Any follower may hold a certificate that depends on that key, so relays submit a
//     whole block of no-ops.
type firstBlockTrigger struct {
	submit         func(op []byte, done func([]byte, error))
	requestedEpoch uint64 // the last epoch in which the relay submitted a no-op
	lastHeight     uint64 // the relay's height at the last tick
	ticksAtHeight  int    // number of ticks for which the height has stayed at lastHeight
}

// triggerFirstBlockOfEpoch submits no-ops if the relay needs the epoch's first block; see firstBlockTrigger. It is
// called on the relay's event loop once a second.
func (f *follower) triggerFirstBlockOfEpoch() {
	b, s, trail := &f.firstBlockTrigger, f.core.Status(), f.core.Trail()
	confirmed := f.core.Confirmed() == nil && (s.Applied == 0 || !retiresKey(trail.At(s.Applied), trail.Record()))
	if s.Applied != b.lastHeight || confirmed && s.Applied >= trail.Begun() || s.Head > trail.Begun() ||
		b.requestedEpoch == s.Epoch {
		b.lastHeight, b.ticksAtHeight = s.Applied, 0
		return
	}
	block := cluster.OptionsAt(cluster.Of(f.system), trail.Record()).Int(scenario.BlockOption)
	if b.ticksAtHeight++; confirmed && (b.ticksAtHeight < firstBlockWaitSeconds || block != 1) {
		return
	}
	b.requestedEpoch = s.Epoch
	f.submitNoOps(min(int(block), padding.MaxBlock))
}

// submitNoOps submits up to n no-ops in sequence. It stops as soon as the current epoch has its first block.
func (f *follower) submitNoOps(n int) {
	f.firstBlockTrigger.submit([]byte(padding.NoOp), func(_ []byte, err error) {
		if err != nil { // the no-op was not sent
			f.firstBlockTrigger.requestedEpoch = 0
		} else if n > 1 && f.core.Status().Head <= f.core.Trail().Begun() {
			f.submitNoOps(n - 1)
		}
	})
}

// retiresKey reports whether any member of the earlier epoch record has been removed, or has a different key, in the
// later record.
func retiresKey(earlier, later *epoch.Record) bool {
	return slices.ContainsFunc(earlier.Members, func(then epoch.Member) bool {
		now := later.Member(then.ID)
		return now == nil || now.Verify != then.Verify
	})
}
