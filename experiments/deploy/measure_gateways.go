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

// gatewayPoller polls one gateway process, and holds its latest reports.
type gatewayPoller struct {
	nodePoller
	wasKilled    atomic.Bool   // a fault has killed the process at least once
	report       node.Gateway  // last report of the current incarnation
	earlierStats gateway.Stats // last polled values of earlier incarnations
	// earlierServedCounts holds, for each earlier incarnation of the gateway, the last polled number of requests that
	// each protocol instance served.
	earlierServedCounts []*shares.Gateway
}

// gatewayPollers holds the polled state of all gateways, in order.
type gatewayPollers []*gatewayPoller

// newGatewayPollers returns a poller for each gateway.
func (c *testbed) newGatewayPollers() (all gatewayPollers, err error) {
	for i := range c.Gateways {
		remote := c.machines != nil || isRemoteAddress(c.Gateways[i].Address)
		r := &gatewayPoller{nodePoller: nodePoller{id: i, remote: remote, byzantine: c.adversaries.Lies(c.Resolved().GatewayIDs(i)[0])}}
		if r.node, err = node.LoadNode(filepath.Join(c.Path(GatewayName(i)), node.NodeFile)); err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// pollCounters polls all gateways, and returns their counters and the sum of their submission statistics. A gateway that does
// not respond keeps its previous values.
func (all gatewayPollers) pollCounters(ctx context.Context) (each []node.Counters, sum gateway.Stats) {
	var wg sync.WaitGroup
	for _, r := range all {
		wg.Go(func() {
			var now node.Gateway
			if r.isUp = !r.paused.Load() && r.getJSON(ctx, "/gateway", &now); !r.isUp {
				return
			}
			if r.updateCounters(&now.Counters) {
				r.earlierStats.Add(r.report.Stats)
				r.earlierServedCounts = append(r.earlierServedCounts, r.report.Served)
			}
			r.report = now
		})
	}
	wg.Wait()
	for _, r := range all {
		each = append(each, r.totalCounters())
		sum.Add(r.earlierStats)
		sum.Add(r.report.Stats)
	}
	return each, sum
}

// resetCounts excludes all requests so far from later results of pollCounters and sumServedCounts.
func (all gatewayPollers) resetCounts(ctx context.Context) {
	all.pollCounters(ctx)
	for _, r := range all {
		if st, served := r.report.Stats, r.report.Served; served != nil {
			r.earlierStats = gateway.Stats{Requests: -st.Requests, Bytes: -st.Bytes, Transactions: -st.Transactions}
			negated := shares.NewGateway(len(served.Requests))
			negated.Requests.Merge(served.Requests, -1)
			negated.Transactions.Merge(served.Transactions, -1)
			r.earlierServedCounts = append(r.earlierServedCounts, negated)
		}
	}
}

// sumServedCounts sums the correct gateways' latest counts of requests served by each protocol instance. "positions" is
// the number of instances in the composition's cycle.
func (all gatewayPollers) sumServedCounts(positions int) *shares.Gateway {
	sum := shares.NewGateway(positions)
	for _, r := range all {
		if r.byzantine {
			continue
		}
		sum.Merge(r.report.Served)
		for _, earlier := range r.earlierServedCounts {
			sum.Merge(earlier)
		}
	}
	return sum
}

// hasLostRequests reports whether a correct gateway was killed, which loses the record of its requests.
func (all gatewayPollers) hasLostRequests() bool {
	return slices.ContainsFunc(all, func(r *gatewayPoller) bool { return !r.byzantine && r.wasKilled.Load() })
}

// sumRequests sums the requests of the correct gateways. The second result is false if a gateway's report is missing or
// incomplete.
func (all gatewayPollers) sumRequests() (t requestTotals, whole bool) {
	for _, r := range all {
		if r.byzantine {
			continue
		}
		if !r.isUp || r.wasKilled.Load() {
			return t, false
		}
		t.invoked, t.accepted, t.acceptedHashSum = t.invoked+r.report.Invoked, t.accepted+r.report.Accepted,
			t.acceptedHashSum+r.report.Sum
	}
	return t, true
}
