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
	c             *Cluster
	meter         *dissemination.Local
	roundDuration time.Duration
	// skippedRounds counts the gossip rounds that began before the load. The next round counts as round 0, and starts at
	// roundZeroUnixNanos.
	skippedRounds      uint64
	roundZeroUnixNanos int64
}

// newGossipMeter returns a meter for a load that began at the given time, or nil for a cluster without gossip.
func (d *loadRun) newGossipMeter(begun time.Time) (*gossipMeter, error) {
	if len(d.testbed.Members) == 0 {
		return nil, nil
	}
	at, err := d.testbed.ReadGossipStart()
	if err != nil {
		return nil, err
	}
	l, err := dissemination.NewLocal(d.scenario)
	if err != nil {
		return nil, err
	}
	g := &gossipMeter{c: d.testbed.Cluster, meter: l, roundDuration: d.scenario.Gossip.Round.Std(), roundZeroUnixNanos: int64(at)}
	if late := begun.Add(g.roundDuration).UnixNano() - int64(at); late > 0 {
		g.skippedRounds = uint64((late + int64(g.roundDuration) - 1) / int64(g.roundDuration))
		g.roundZeroUnixNanos += int64(g.skippedRounds) * int64(g.roundDuration)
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
			if x, ok := g.c.pollGossipMember(ctx, i, short); ok {
				out[i] = &x
			}
			return nil
		})
	}
	_ = all.Wait() // the goroutines return no errors
	return out
}

// recordTraffic polls and records the members' cumulative traffic. If "end" is true, the reading is for the end of the
// measurement window; otherwise it is for the start.
func (g *gossipMeter) recordTraffic(ctx context.Context, end bool) {
	if g == nil {
		return
	}
	wait, cancel := context.WithTimeout(ctx, g.roundDuration)
	defer cancel()
	for i, x := range g.poll(wait, true)[:g.sourceIndex()+1] {
		if x != nil {
			g.meter.Count(end, i, int64(x.SentBytes), x.CPU, &x.Encoded, &x.Published)
		}
	}
}

// sourceIndex returns the index of the gossip source among the gossip processes.
func (g *gossipMeter) sourceIndex() int { return g.c.Resolved().Gossip.Nodes }

// toRunTime converts a time in ns since 1970 to the run's time scale, on which round 0 begins after one round length.
func (g *gossipMeter) toRunTime(at int64) time.Duration {
	return time.Duration(at-g.roundZeroUnixNanos) + g.roundDuration
}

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
		if i > g.sourceIndex() {
			registrar = x
			continue
		}
		for _, d := range x.Deliveries {
			if i < g.sourceIndex() && d.Created >= g.skippedRounds {
				g.meter.Deliver(i, g.toRunTime(d.At), d.Created-g.skippedRounds, max(d.In, d.Created)-g.skippedRounds)
			}
		}
		for _, b := range x.Suspicions {
			g.recordSuspicion(i, b)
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
		evicted = g.sourceIndex() - len(registrar.Epochs[len(registrar.Epochs)-1].Members)
	}
	g.meter.Report(r, window, evicted)
	if registrar == nil {
		return nil, nil
	}
	return g.evidenceFiles(registrar)
}

// recordSuspicion records a proof of misbehaviour that a gossip process found. The offender may have been convicted and
// evicted before the load began. Its offence then counts for round 0, with the same detection delay.
func (g *gossipMeter) recordSuspicion(by int, b node.Suspicion) {
	early := g.skippedRounds - min(b.Round, g.skippedRounds)
	if b.Node >= int64(g.sourceIndex()) || early > 0 && !g.meter.Deviates(int(b.Node)) {
		return
	}
	g.meter.Blame(by, int(b.Node), g.toRunTime(b.At)+time.Duration(early)*g.roundDuration, b.Kind,
		b.Round+early-g.skippedRounds)
}

// evidenceFiles returns the files with which third parties can verify the verdicts.
func (g *gossipMeter) evidenceFiles(x *node.Gossip) ([]result.Attachment, error) {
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
