// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/blocks" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// blockLog records the committee's blocks when the members disseminate blocks instead of a stream of updates.
type blockLog struct {
	certifiedAt      map[uint64]protocols.Time   // by height, when a correct replica first had a certificate
	roots            map[uint64]protocols.Digest // the members' state roots, by height
	divergedAtHeight uint64                      // the first height at which two roots differed, or 0
	heights          []uint64                    // the keys of certifiedAt, ascending
	requestsPerBlock int64                       // requests per block
	lateDeliveries   int64
	blocksByRound    []int64 // number of blocks certified in each round
}

func (f *blockLog) recordCertificate(at protocols.Time, requests uint64) {
	if f.certifiedAt == nil {
		f.certifiedAt, f.roots = make(map[uint64]protocols.Time), make(map[uint64]protocols.Digest)
	}
	if i, known := slices.BinarySearch(f.heights, requests); !known {
		f.certifiedAt[requests], f.heights = at, slices.Insert(f.heights, i, requests)
	}
}

// roundLength returns the current length of a round, which relays can increase. The window and the timeline always use
// the scenario's round length.
func (g *Meter) roundLength() time.Duration {
	if g.Followers != nil {
		return g.Followers.Round()
	}
	return g.Config.Round
}

// roundOf returns the round that contains a time, or 0 for times before the first round.
func (g *Meter) roundOf(at protocols.Time) uint64 {
	return uint64(max(at.Sub(g.Config.Start), 0) / g.Config.Round)
}

// onApplied is called when a member has applied a block. It compares the member's actual state root with the other
// members' roots, and records the delivery.
func (g *Meter) onApplied(node protocols.NodeID, now protocols.Time, c *smr.Certificate) {
	m := memberIndexOf(node)
	if m < 0 || g.isByzantine(node) {
		return
	}
	app, _ := g.Members[m].(*blocks.Edge).State()
	root := app.Root()
	if known, ok := g.blocks.roots[c.Applied]; !ok {
		g.blocks.roots[c.Applied] = root
	} else if known != root && g.blocks.divergedAtHeight == 0 {
		g.blocks.divergedAtHeight = c.Applied
	}
	if g.isMeasured[m] {
		g.recordBlockDelivery(m, now, c.Applied)
	}
}

// recordBlockDelivery records the delay with which member m received the block that ends at a height.
func (g *Meter) recordBlockDelivery(m int, now protocols.Time, height uint64) {
	at := g.blocks.certifiedAt[height]
	created, took := g.roundOf(at), max(now.Sub(at), 0)
	switch {
	case took <= time.Duration(g.spec.Deadline)*g.roundLength():
		g.recordDelivery(m, created, uint64(took/g.roundLength()), protocols.Time(took))
	case created >= g.firstRound && created < g.endRound:
		g.blocks.lateDeliveries++
	}
}

// producedInRound returns the number of updates or blocks produced in a round. It is at least 1, for use as a divisor.
func (g *Meter) producedInRound(round uint64) int64 {
	if !g.spec.Blocks() {
		return int64(g.spec.Updates)
	}
	if g.blocks.blocksByRound == nil {
		g.blocks.blocksByRound = make([]int64, max(len(g.deliveriesByRound), 1))
		for _, at := range g.blocks.certifiedAt {
			if r := g.roundOf(at); r < uint64(len(g.blocks.blocksByRound)) {
				g.blocks.blocksByRound[r]++
			}
		}
	}
	return max(g.blocks.blocksByRound[round], 1)
}

// countMeasuredBlocks returns the number of blocks that were certified in the measured rounds.
func (g *Meter) countMeasuredBlocks() (n int64) {
	for _, at := range g.blocks.certifiedAt {
		if r := g.roundOf(at); r >= g.firstRound && r < g.endRound {
			n++
		}
	}
	return n
}

// epochs returns the membership epochs that the committee or the registrar ordered, or nil if neither orders epochs.
func (g *Meter) epochs() (latest []*pag.Epoch) {
	if g.Registrar != nil {
		return g.Registrar.Epochs()
	}
	if g.Followers != nil {
		for _, r := range g.Followers.Rosters {
			if len(r.Members) == 0 { // the term has no roster
				continue
			}
			latest = append(latest, &pag.Epoch{Number: r.Term, First: r.Term * relay.TermRounds, Members: r.Members})
		}
	}
	for _, n := range g.Sources {
		if v, ok := n.(*blocks.Validator); ok {
			if e := v.Epochs(); len(e) > 0 && (latest == nil || e[len(e)-1].Number > latest[len(latest)-1].Number) {
				latest = e
			}
		}
	}
	return latest
}

// convictions returns the convictions that the committee or the registrar has accepted.
func (g *Meter) convictions() (all []roster.Barred) {
	for _, n := range g.Sources {
		if v, ok := n.(*blocks.Validator); ok {
			all = append(all, v.Convicted()...)
		}
	}
	if g.Registrar != nil {
		for _, v := range g.Registrar.Verdicts {
			all = append(all, roster.Barred{Node: v.Accused, Offence: v.Kind, Round: v.Round})
		}
	}
	if g.Followers != nil {
		for _, c := range g.Followers.Convictions {
			all = append(all, roster.Barred{Node: c.Verdict.Accused, Offence: c.Verdict.Kind, Round: c.Verdict.Round})
		}
	}
	return all
}

// countEvicted returns the number of members that are excluded at the end of the run.
func (g *Meter) countEvicted() int {
	if f := g.Followers; f != nil && len(f.Rosters) > 0 {
		last := f.Rosters[len(f.Rosters)-1]
		return len(last.Barred) + len(last.Suspended)
	}
	if e := g.epochs(); len(e) > 0 {
		return g.spec.Nodes - len(e[len(e)-1].Members)
	}
	return 0
}

func (g *Meter) reportBlocks(pieces int64) *result.GossipBlocks {
	equal := g.blocks.divergedAtHeight == 0 && (g.Followers == nil || g.Followers.RootsEqual())
	return &result.GossipBlocks{Requests: g.blocks.requestsPerBlock, Pieces: pieces, Late: g.blocks.lateDeliveries, Roots: equal}
}

// exclusionDelay returns the mean and maximum number of rounds between the first proof against a member and that
// member's exclusion.
func (g *Meter) exclusionDelay() *result.DetectionRounds {
	sum, n, longest := int64(0), int64(0), int64(0)
	epochs := g.epochs()
	for _, id := range g.accused {
		p := g.proofs[id]
		i := slices.IndexFunc(epochs, func(e *pag.Epoch) bool { return e.First >= p.detectionRound*p.roundScale && !isMember(e, id) })
		if i >= 0 && p.hasTrustedTime {
			took := int64(epochs[i].First/p.roundScale - p.detectionRound)
			sum, n, longest = sum+took, n+1, max(longest, took)
		}
	}
	if n == 0 {
		return nil
	}
	return &result.DetectionRounds{Mean: result.FixedRatio(sum, n), Max: longest}
}

func isMember(e *pag.Epoch, id protocols.NodeID) bool {
	_, found := slices.BinarySearch(e.Members, id)
	return found
}
