// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	dissemination "github.com/edgebft/edgebft/experiments/internal/gossip"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
)

// gossipMeter measures the gossip members during a load, using their reports.
type gossipMeter struct {
	c     *Cluster
	l     *dissemination.Local
	round time.Duration
	// skipped counts the rounds that began before the load. The next round counts as round 0, and base is its start time
	// in Unix nanoseconds.
	skipped uint64
	base    int64
}

// newGossipMeter returns nil for a cluster without gossip.
func (d *loadRun) newGossipMeter(begun time.Time) (*gossipMeter, error) {
	if len(d.c.Members) == 0 {
		return nil, nil
	}
	at, err := d.c.ReadGossipStart()
	if err != nil {
		return nil, err
	}
	l, err := dissemination.NewLocal(d.s)
	if err != nil {
		return nil, err
	}
	g := &gossipMeter{c: d.c.Cluster, l: l, round: d.s.Gossip.Round.Std(), base: int64(at)}
	if late := begun.Add(g.round).UnixNano() - int64(at); late > 0 {
		g.skipped = uint64((late + int64(g.round) - 1) / int64(g.round))
		g.base += int64(g.skipped) * int64(g.round)
	}
	return g, nil
}

// poll polls all gossip processes concurrently. The report of a process that does not respond is nil.
func (g *gossipMeter) poll(ctx context.Context, short bool) []*node.Gossip {
	out := make([]*node.Gossip, len(g.c.Members))
	var all errgroup.Group
	all.SetLimit(16)
	for i := range out {
		all.Go(func() error {
			if x, ok := g.c.pollMember(ctx, i, short); ok {
				out[i] = &x
			}
			return nil
		})
	}
	_ = all.Wait() // the goroutines return no errors
	return out
}

// count reads the traffic of the members up to the beginning of the window, or up to its end.
func (g *gossipMeter) count(ctx context.Context, end bool) {
	if g == nil {
		return
	}
	wait, cancel := context.WithTimeout(ctx, g.round)
	defer cancel()
	for i, x := range g.poll(wait, true)[:g.source()+1] {
		if x != nil {
			g.l.Count(end, i, int64(x.SentBytes), x.CPU, &x.Encoded, &x.Published)
		}
	}
}

// source returns the index of the source's process.
func (g *gossipMeter) source() int { return g.c.Resolved().Gossip.Nodes }

// since converts a time in ns since 1970 to the run's time scale, on which round 0 begins after one round length.
func (g *gossipMeter) since(at int64) time.Duration { return time.Duration(at-g.base) + g.round }

// finish reads the updates and suspicions of the members, and fills in the result.
func (g *gossipMeter) finish(ctx context.Context, r *result.Result, window time.Duration) ([]result.Attachment, error) {
	if g == nil {
		return nil, nil
	}
	silent, forgotten := 0, 0
	var registrar *node.Gossip
	for i, x := range g.poll(ctx, false) {
		if x == nil {
			silent++
			continue
		}
		forgotten += x.Forgotten
		if i > g.source() {
			registrar = x
			continue
		}
		for _, d := range x.Deliveries {
			if i < g.source() && d.Created >= g.skipped {
				g.l.Deliver(i, g.since(d.At), d.Created-g.skipped, max(d.In, d.Created)-g.skipped)
			}
		}
		for _, b := range x.Suspicions {
			g.blame(i, b)
		}
	}
	if silent > 0 {
		r.Labels = append(r.Labels, fmt.Sprintf("%d processes of the gossip did not answer in the end", silent))
	}
	if forgotten > 0 {
		r.Validity.Valid = false
		r.Validity.Reasons = append(r.Validity.Reasons, fmt.Sprintf("members forgot %d of the updates that they had received: measure for a shorter time, or with fewer updates", forgotten))
	}
	evicted := 0
	if registrar != nil && len(registrar.Epochs) > 0 {
		evicted = g.source() - len(registrar.Epochs[len(registrar.Epochs)-1].Members)
	}
	g.l.Report(r, window, evicted)
	if registrar == nil {
		return nil, nil
	}
	return g.evidence(registrar)
}

// blame records a proof that a process found. A deviating member may have been convicted and evicted before the load
// began; its offence then counts for round 0, with the same detection delay.
func (g *gossipMeter) blame(by int, b node.Suspicion) {
	early := g.skipped - min(b.Round, g.skipped)
	if b.Node >= int64(g.source()) || early > 0 && !g.l.Deviates(int(b.Node)) {
		return
	}
	g.l.Blame(by, int(b.Node), g.since(b.At)+time.Duration(early)*g.round, b.Kind, b.Round+early-g.skipped)
}

// evidence returns the files with which third parties can verify the verdicts.
func (g *gossipMeter) evidence(x *node.Gossip) ([]result.Attachment, error) {
	c, err := node.GossipConfig(g.c.Resolved())
	if err != nil {
		return nil, err
	}
	d, err := g.c.GossipDirectory()
	if err != nil {
		return nil, err
	}
	return dissemination.Recorded(c, d.Cluster, x.Epochs, x.Verdicts, d.Public)
}
