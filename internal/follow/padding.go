// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// paddingWindow is the number of no-ops in flight. It leaves some of a relay's clients free for transactions.
const paddingWindow = 48

// padder completes an unfinished block with no-ops, because only whole blocks are certified.
type padder struct {
	head  uint64        // at the last tick
	quiet time.Duration // since the last new block or query

	needed   int             // answers still needed for the query, out of f+1
	answered protocols.Group // replicas that reported an unfinished block
	block    uint32
	missing  uint32 // no-ops still to order; starts at the largest number that a replica reported
	inFlight int
}

// tickPadding asks the replicas about their unfinished block if no block has been certified for a while.
func (f *Follower) tickPadding() {
	p := &f.padder
	if f.cfg.PadAfter == nil {
		return
	}
	if p.head != f.status.Head {
		*p = padder{head: f.status.Head, inFlight: p.inFlight}
		return
	}
	if p.quiet += tick; p.quiet < f.cfg.PadAfter() || p.inFlight > 0 {
		return
	}
	*p = padder{head: p.head}
	cfg := f.cfg.Config(f.trail.Record())
	if block := cfg.Options.Int("block"); block > 1 && block <= padding.MaxBlock {
		p.needed, p.block = protocols.WeakQuorum(cfg.F), uint32(block)
		env := f.trail.Within(f.outer)
		for rank := range protocols.NodeID(cfg.N) {
			env.Send(rank, &smr.FetchBlock{After: padding.Query})
		}
	}
}

// onUnfinished handles a replica's answer.
func (f *Follower) onUnfinished(from protocols.NodeID, missing uint32) {
	p := &f.padder
	if p.needed == 0 || missing > p.block || f.trail.Record().Member(from) == nil || slices.Contains(p.answered, from) {
		return
	}
	p.answered, p.missing = append(p.answered, from), max(p.missing, missing)
	if p.needed--; p.needed == 0 {
		f.pad()
	}
}

func (f *Follower) pad() {
	for p := &f.padder; p.missing > 0 && p.inFlight < paddingWindow; {
		p.missing, p.inFlight = p.missing-1, p.inFlight+1
		f.cfg.Order([]byte(padding.NoOp), func(_ []byte, err error) {
			if p.inFlight--; err != nil {
				p.missing = 0
			}
			f.pad()
		})
	}
}
