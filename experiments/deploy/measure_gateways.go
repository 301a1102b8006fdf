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

// gatewayPoller holds the polled state of one gateway process.
type gatewayPoller struct {
	nodePoller
	killed  atomic.Bool   // a fault has killed the process at least once
	report  node.Gateway  // last report of the current incarnation
	earlier gateway.Stats // last polled values of earlier incarnations
	// earlierServed holds the last per-instance counts of each earlier incarnation.
	earlierServed []*shares.Gateway
}

// gatewayPollers holds the polled state of all gateways, in order.
type gatewayPollers []*gatewayPoller

// newGatewayPollers returns a poller for each gateway.
func (c *testbed) newGatewayPollers() (all gatewayPollers, err error) {
	for i := range c.Gateways {
		remote := c.machines != nil || remoteAddress(c.Gateways[i].Address)
		r := &gatewayPoller{nodePoller: nodePoller{id: i, remote: remote, byzantine: c.adversaries.Lies(c.Resolved().GatewayIDs(i)[0])}}
		if r.node, err = node.LoadNode(filepath.Join(c.Path(GatewayName(i)), node.NodeFile)); err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// count polls all gateways, and returns their counters and the sum of their submission statistics. A gateway that does
// not respond keeps its previous values.
func (all gatewayPollers) count(ctx context.Context) (each []node.Counters, sum gateway.Stats) {
	var wg sync.WaitGroup
	for _, r := range all {
		wg.Go(func() {
			var now node.Gateway
			if r.up = !r.paused.Load() && r.get(ctx, "/gateway", &now); !r.up {
				return
			}
			if r.updateCounters(&now.Counters) {
				r.earlier.Add(r.report.Stats)
				r.earlierServed = append(r.earlierServed, r.report.Served)
			}
			r.report = now
		})
	}
	wg.Wait()
	for _, r := range all {
		each = append(each, r.total())
		sum.Add(r.earlier)
		sum.Add(r.report.Stats)
	}
	return each, sum
}

// restartCounts excludes the requests so far from count and served.
func (all gatewayPollers) restartCounts(ctx context.Context) {
	all.count(ctx)
	for _, r := range all {
		if st, served := r.report.Stats, r.report.Served; served != nil {
			r.earlier = gateway.Stats{Requests: -st.Requests, Bytes: -st.Bytes, Transactions: -st.Transactions}
			negated := shares.NewGateway(len(served.Requests))
			negated.Requests.Merge(served.Requests, -1)
			negated.Transactions.Merge(served.Transactions, -1)
			r.earlierServed = append(r.earlierServed, negated)
		}
	}
}

// served sums the last per-instance counts of the correct gateways. positions is the length of the composition.
func (all gatewayPollers) served(positions int) *shares.Gateway {
	sum := shares.NewGateway(positions)
	for _, r := range all {
		if r.byzantine {
			continue
		}
		sum.Merge(r.report.Served)
		for _, earlier := range r.earlierServed {
			sum.Merge(earlier)
		}
	}
	return sum
}

// lostRequests reports whether a correct gateway was killed, which loses the record of its requests.
func (all gatewayPollers) lostRequests() bool {
	return slices.ContainsFunc(all, func(r *gatewayPoller) bool { return !r.byzantine && r.killed.Load() })
}

// requests sums the requests of the correct gateways. whole is false if a gateway's report is missing or incomplete.
func (all gatewayPollers) requests() (t tally, whole bool) {
	for _, r := range all {
		if r.byzantine {
			continue
		}
		if !r.up || r.killed.Load() {
			return t, false
		}
		t.invoked, t.accepted, t.sum = t.invoked+r.report.Invoked, t.accepted+r.report.Accepted, t.sum+r.report.Sum
	}
	return t, true
}
