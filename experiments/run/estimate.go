// SPDX-License-Identifier: Apache-2.0

package run

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/internal/followers"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads"
)

// Assumptions of the estimates. closedLoopRatePerRequest is the number of operations per second for each outstanding
// request of a closed loop without think time, and maxClosedLoopRate bounds the total rate. The constants with "bytes"
// in their names are memory sizes measured with PBFT, and those with "work" are relative costs.
const (
	closedLoopRatePerRequest = 700
	maxClosedLoopRate        = 50_000
	baseBytes                = 64 << 20
	bytesPerReplica          = 6 << 20
	bytesPerReplicaPair      = 300
	bytesPerClient           = 10 << 10
	bytesPerLedgerOp         = 2 << 10 // per replica, because the ledger retains all trades
	workPerLedgerOp          = 10      // work of one ledger operation, where one message counts as 1
	workPerReplicaPairSecond = 50      // work per second for the messages between two idle replicas
	bytesPerGossipMember     = 300 << 10
	workPerGossipExchange    = 4 // work per gossip member, successor and round, excluding the work for the updates
	workPerUpdate            = 0.1
	bytesPerLeaf             = 30 << 10
	workPerLeafBlock         = 3
)

// Estimate forecasts the cost of simulating a resolved scenario. It returns an amount of work, which is proportional to
// the run time, and the peak memory usage in bytes. The memory figure is accurate to about a factor of two. Sweeps use
// the estimate only to schedule their runs and to forecast their duration; no measurement depends on it.
func Estimate(s *scenario.Scenario) (work float64, memory int64) {
	if s.Federation != nil {
		for _, l := range s.Ledgers() {
			w, m := Estimate(l)
			work, memory = work+w, memory+m-baseBytes
		}
		return work, memory + baseBytes
	}
	seconds := s.Window.Total().Seconds()
	rate := float64(s.Workload.Rate) / 1e6
	if s.Workload.Kind == workloads.Closed {
		each := float64(closedLoopRatePerRequest)
		// On slow links, the network delay limits a client's request rate. d.Client is a high percentile of that delay, so
		// it also approximates the duration of a whole request.
		if d, err := assembly.Delays(s); err == nil && d.Client > 0 {
			wait := d.Client
			// With a ledger, requests also wait for a core to verify their signatures.
			if app, err := s.Application(); err == nil && app.Ledger {
				wait += time.Duration(s.Clients) * d.Expected.Interval
			}
			each = min(each, 1/wait.Seconds())
		}
		if think := s.Workload.Think.Std().Seconds(); think > 0 {
			each = min(each, 1/think)
		}
		rate = min(each*float64(s.Clients*max(s.Workload.Outstanding, 1)), maxClosedLoopRate)
	}
	n, ops := float64(s.N), rate*seconds
	work = ops*n + seconds*workPerReplicaPairSecond*n*n
	bytes := baseBytes + bytesPerReplica*n + bytesPerReplicaPair*n*n + bytesPerClient*float64(s.Clients)
	applications := n
	// With shared execution, memory holds only one ledger state, that state's history, and each replica's list of
	// requests.
	if sharesExecution(s) {
		applications = min(n, 2+n/8)
	}
	if g := s.Gossip; g.Tiered() {
		applications += float64(g.Nodes)
		if g.Nodes+g.Leaves <= followers.MaxIndependent {
			applications += float64(g.Leaves)
		}
		work += ops / float64(s.Options.Resolved.Int(scenario.BlockOption)) * float64(g.Leaves) * workPerLeafBlock
		bytes += bytesPerLeaf * float64(g.Leaves)
	}
	if app, err := s.Application(); err == nil && app.Ledger {
		work += ops * applications * workPerLedgerOp
		bytes += ops * applications * bytesPerLedgerOp
	}
	if g := s.Gossip; g != nil {
		work += seconds / g.Round.Std().Seconds() * float64(g.Nodes*g.Successors) * (workPerGossipExchange + workPerUpdate*float64(g.Updates))
		bytes += bytesPerGossipMember * float64(g.Nodes)
	}
	return work, int64(min(bytes, math.MaxInt64/2))
}
