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

// followed records the blocks of the committee, which take the place of the updates of a stream.
type followed struct {
	at      map[uint64]protocols.Time   // when a correct replica had the first certificate
	roots   map[uint64]protocols.Digest // of the states that members had, by number of requests
	differ  uint64                      // the first state of which there were two
	heights []uint64                    // the keys of at, ascending
	size    int64                       // requests per block
	late    int64
	byRound []int64 // certified blocks
}

func (f *followed) certified(at protocols.Time, requests uint64) {
	if f.at == nil {
		f.at, f.roots = make(map[uint64]protocols.Time), make(map[uint64]protocols.Digest)
	}
	if i, known := slices.BinarySearch(f.heights, requests); !known {
		f.at[requests], f.heights = at, slices.Insert(f.heights, i, requests)
	}
}

// round returns the current length of a round, which relays can lengthen. The window and the timeline always count the
// scenario's rounds.
func (g *Meter) round() time.Duration {
	if g.Followers != nil {
		return g.Followers.Round()
	}
	return g.Config.Round
}

// roundOf returns the round of a time, 0 for times before the first.
func (g *Meter) roundOf(at protocols.Time) uint64 {
	return uint64(max(at.Sub(g.Config.Start), 0) / g.Config.Round)
}

// applied is called when a member has the state after a block. It compares the real state of the member.
func (g *Meter) applied(node protocols.NodeID, now protocols.Time, c *smr.Certificate) {
	m := memberOf(node)
	if m < 0 || g.lies(node) {
		return
	}
	app, _ := g.Members[m].(*blocks.Edge).State()
	root := app.Root()
	if known, ok := g.blocks.roots[c.Applied]; !ok {
		g.blocks.roots[c.Applied] = root
	} else if known != root && g.blocks.differ == 0 {
		g.blocks.differ = c.Applied
	}
	if g.counts[m] {
		g.delivered(m, now, c.Applied)
	}
}

// delivered records the delay of the block that ends at a height.
func (g *Meter) delivered(m int, now protocols.Time, height uint64) {
	at := g.blocks.at[height]
	created, took := g.roundOf(at), max(now.Sub(at), 0)
	switch {
	case took <= time.Duration(g.s.Deadline)*g.round():
		g.had(m, created, uint64(took/g.round()), protocols.Time(took))
	case created >= g.first && created < g.end:
		g.blocks.late++
	}
}

// madeIn returns how many updates or blocks there were in a round; at least 1, to divide by.
func (g *Meter) madeIn(round uint64) int64 {
	if !g.s.Blocks() {
		return int64(g.s.Updates)
	}
	if g.blocks.byRound == nil {
		g.blocks.byRound = make([]int64, max(len(g.byRound), 1))
		for _, at := range g.blocks.at {
			if r := g.roundOf(at); r < uint64(len(g.blocks.byRound)) {
				g.blocks.byRound[r]++
			}
		}
	}
	return max(g.blocks.byRound[round], 1)
}

// made returns the number of blocks that count.
func (g *Meter) made() (n int64) {
	for _, at := range g.blocks.at {
		if r := g.roundOf(at); r >= g.first && r < g.end {
			n++
		}
	}
	return n
}

// epochs returns the epochs that the committee or the registrar ordered, nil if neither does.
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

// convicted returns the members that were convicted before the committee or the registrar.
func (g *Meter) convicted() (all []roster.Barred) {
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

// evicted returns the number of members that are excluded at the end of the run.
func (g *Meter) evicted() int {
	if f := g.Followers; f != nil && len(f.Rosters) > 0 {
		last := f.Rosters[len(f.Rosters)-1]
		return len(last.Barred) + len(last.Suspended)
	}
	if e := g.epochs(); len(e) > 0 {
		return g.s.Nodes - len(e[len(e)-1].Members)
	}
	return 0
}

func (g *Meter) followed(pieces int64) *result.GossipBlocks {
	equal := g.blocks.differ == 0 && (g.Followers == nil || g.Followers.RootsEqual())
	return &result.GossipBlocks{Requests: g.blocks.size, Pieces: pieces, Late: g.blocks.late, Roots: equal}
}

// exclusion returns the time from the first proof about a member to its exclusion, over all excluded members.
func (g *Meter) exclusion() *result.DetectionRounds {
	sum, n, longest := int64(0), int64(0), int64(0)
	epochs := g.epochs()
	for _, id := range g.accused {
		p := g.blamed[id]
		i := slices.IndexFunc(epochs, func(e *pag.Epoch) bool { return e.First >= p.found*p.stretch && !member(e, id) })
		if i >= 0 && p.timed {
			took := int64(epochs[i].First/p.stretch - p.found)
			sum, n, longest = sum+took, n+1, max(longest, took)
		}
	}
	if n == 0 {
		return nil
	}
	return &result.DetectionRounds{Mean: result.FixedRatio(sum, n), Max: longest}
}

func member(e *pag.Epoch, id protocols.NodeID) bool {
	_, found := slices.BinarySearch(e.Members, id)
	return found
}
