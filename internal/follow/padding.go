// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// maxNoOpsInFlight limits the concurrent no-ops, so that some of a relay's clients stay free for transactions.
const maxNoOpsInFlight = 48

// padder completes an unfinished block with no-ops, because only whole blocks are certified.
type padder struct {
	head     uint64        // Status.Head at the last tick
	idleTime time.Duration // time since the last new block, or the last query about an unfinished block

	answersNeeded int             // number of reports of an unfinished block still needed; starts at f+1
	answeredBy    protocols.Group // replicas that reported an unfinished block
	blockLength   uint32
	missingNoOps  uint32 // no-ops still to order; starts at the largest number that a replica reported
	noOpsInFlight int
}

// tickPadding asks the replicas about their unfinished block if no block has been certified for a while.
func (f *Follower) tickPadding() {
	p := &f.padder
	if f.cfg.PadAfter == nil || f.stopped {
		return
	}
	if p.head != f.status.Head {
		*p = padder{head: f.status.Head, noOpsInFlight: p.noOpsInFlight}
		return
	}
	if p.idleTime += tickPeriod; p.idleTime < f.cfg.PadAfter() || p.noOpsInFlight > 0 {
		return
	}
	*p = padder{head: p.head}
	cfg := f.cfg.Config(f.trail.Record())
	if block := cfg.Options.Int("block"); block > 1 && block <= padding.MaxBlock {
		p.answersNeeded, p.blockLength = protocols.WeakQuorum(cfg.F), uint32(block)
		env := f.trail.Within(f.outerEnv)
		for rank := range protocols.NodeID(cfg.N) {
			env.Send(rank, &smr.FetchBlock{After: padding.Query})
		}
	}
}

// onUnfinished handles a replica's report of how many requests its unfinished block lacks. Padding starts after f+1
// reports.
func (f *Follower) onUnfinished(from protocols.NodeID, missing uint32) {
	p := &f.padder
	if p.answersNeeded == 0 || missing > p.blockLength || f.trail.Record().Member(from) == nil ||
		slices.Contains(p.answeredBy, from) {
		return
	}
	p.answeredBy, p.missingNoOps = append(p.answeredBy, from), max(p.missingNoOps, missing)
	if p.answersNeeded--; p.answersNeeded == 0 {
		f.orderNoOps()
	}
}

func (f *Follower) orderNoOps() {
	for p := &f.padder; p.missingNoOps > 0 && p.noOpsInFlight < maxNoOpsInFlight; {
		p.missingNoOps, p.noOpsInFlight = p.missingNoOps-1, p.noOpsInFlight+1
		f.cfg.Order([]byte(padding.NoOp), func(_ []byte, err error) {
			if p.noOpsInFlight--; err != nil {
				p.missingNoOps = 0
			}
			f.orderNoOps()
		})
	}
}
