// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// relay holds the polled state of one gateway process.
type relay struct {
	follower
	killed  atomic.Bool   // by a fault, at some time
	said    node.Gateway  // last report of the current incarnation
	earlier gateway.Stats // last polled values of earlier incarnations
	// earlierServed has the last counts by instance of each earlier incarnation.
	earlierServed []*shares.Gateway
}

// relays holds the polled state of all gateways, in order.
type relays []*relay

// relays prepares to follow the gateways.
func (c *testbed) relays() (all relays, err error) {
	for i := range c.Gateways {
		remote := c.machines != nil || remoteAddress(c.Gateways[i].Address)
		r := &relay{follower: follower{id: i, elsewhere: remote, lies: c.liars.Lies(c.Resolved().GatewayIDs(i)[0])}}
		if r.node, err = node.LoadNode(filepath.Join(c.Path(GatewayName(i)), node.NodeFile)); err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// count polls all gateways, and returns their counters and the sum of their submission statistics. A gateway that does
// not respond keeps its previous values.
func (all relays) count(ctx context.Context) (each []node.Counters, sum gateway.Stats) {
	var asking sync.WaitGroup
	for _, r := range all {
		asking.Go(func() {
			var now node.Gateway
			if r.up = !r.deaf.Load() && r.get(ctx, "/gateway", &now); !r.up {
				return
			}
			if r.take(&now.Counters) {
				r.earlier.Add(r.said.Stats)
				r.earlierServed = append(r.earlierServed, r.said.Served)
			}
			r.said = now
		})
	}
	asking.Wait()
	for _, r := range all {
		each = append(each, r.total())
		sum.Add(r.earlier)
		sum.Add(r.said.Stats)
	}
	return each, sum
}

// restartCounts excludes the requests so far from count and served.
func (all relays) restartCounts(ctx context.Context) {
	all.count(ctx)
	for _, r := range all {
		if st, served := r.said.Stats, r.said.Served; served != nil {
			r.earlier = gateway.Stats{Requests: -st.Requests, Bytes: -st.Bytes, Transactions: -st.Transactions}
			negated := shares.NewGateway(len(served.Requests))
			negated.Requests.Merge(served.Requests, -1)
			negated.Transactions.Merge(served.Transactions, -1)
			r.earlierServed = append(r.earlierServed, negated)
		}
	}
}

// served adds up the last counts by instance of the correct gateways, for a composition of so many positions.
func (all relays) served(positions int) *shares.Gateway {
	sum := shares.NewGateway(positions)
	for _, r := range all {
		if r.lies {
			continue
		}
		sum.Merge(r.said.Served)
		for _, earlier := range r.earlierServed {
			sum.Merge(earlier)
		}
	}
	return sum
}

// forgot reports whether a correct gateway was killed, which loses the record of its requests.
func (all relays) forgot() bool {
	return slices.ContainsFunc(all, func(r *relay) bool { return !r.lies && r.killed.Load() })
}

// requests sums the requests of the correct gateways. whole is false if a gateway's report is missing or incomplete.
func (all relays) requests() (t tally, whole bool) {
	for _, r := range all {
		if r.lies {
			continue
		}
		if !r.up || r.killed.Load() {
			return t, false
		}
		t.invoked, t.accepted, t.sum = t.invoked+r.said.Invoked, t.accepted+r.said.Accepted, t.sum+r.said.Sum
	}
	return t, true
}
