// SPDX-License-Identifier: Apache-2.0

// Package resources turns the resources used in a measured window into the cost section of a result. Simulated and real
// runs collect their own counters, and share this calculation.
package resources

import (
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/cost"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// Window holds the increase of a run's counters during the measured window. A nil field was not measured, and the
// figures that depend on it are omitted.
type Window struct {
	Messages, Bytes uint64  // sent by all nodes
	Signs, Verifies uint64  // by all replicas
	MaxReplicaMACs  uint64  // the largest number of MAC operations by one replica
	OperationBytes  uint64  // size of the submitted operations
	ClientBytes     *uint64 // on the clients' links, in both directions

	CPU           *int64 // of replicas and gateways, in ns
	MaxReplicaCPU *int64 // of the busiest replica, in ns

	// Hosts and Traffic hold the usage of the machines and links for which a price is calculated.
	Hosts   []cost.Used
	Traffic []cost.Traffic
}

// Add adds the resources of another ledger.
func (w *Window) Add(o *Window) {
	w.Messages, w.Bytes, w.OperationBytes = w.Messages+o.Messages, w.Bytes+o.Bytes, w.OperationBytes+o.OperationBytes
	w.Signs, w.Verifies, w.MaxReplicaMACs = w.Signs+o.Signs, w.Verifies+o.Verifies, max(w.MaxReplicaMACs, o.MaxReplicaMACs)
	w.Hosts, w.Traffic = append(w.Hosts, o.Hosts...), append(w.Traffic, o.Traffic...)
	if w.ClientBytes != nil && o.ClientBytes != nil {
		*w.ClientBytes += *o.ClientBytes
	}
	if w.CPU != nil && o.CPU != nil {
		*w.CPU, *w.MaxReplicaCPU = *w.CPU+*o.CPU, max(*w.MaxReplicaCPU, *o.MaxReplicaCPU)
	}
}

// Report fills in r.Cost. r.Committed and r.Rejected must be set.
func (w *Window) Report(r *result.Result, s *scenario.Scenario) {
	c := &r.Cost
	perRequest := func(v uint64) result.Fixed { return result.FixedRatio(int64(v), r.Committed) }
	c.MsgsPerReq, c.BytesPerReq = perRequest(w.Messages), perRequest(w.Bytes)
	c.SignPerReq, c.VerifyPerReq = perRequest(w.Signs), perRequest(w.Verifies)
	c.MACOpsBottleneckPerReq = perRequest(w.MaxReplicaMACs)
	if w.ClientBytes != nil {
		c.ClientBytesPerReq = new(perRequest(*w.ClientBytes))
	}
	if w.CPU != nil {
		c.CPUMSPerReq = new(result.FixedRatio(*w.CPU, r.Committed*int64(time.Millisecond)))
	}
	if w.MaxReplicaCPU != nil {
		c.CPUBusiestCores = new(result.FixedRatio(*w.MaxReplicaCPU, max(int64(s.Window.Measure), 1)))
	}
	if w.Hosts == nil {
		return
	}
	use := &cost.Use{
		Wall: s.Window.Measure.Std(), Confirmed: r.Committed - r.Rejected, Hosts: w.Hosts, Traffic: w.Traffic,
		Copies: s.N, Kept: assembly.Kept(s, r.Committed, w.OperationBytes),
	}
	if bill, ok := cost.Of(use, assembly.Prices(s)); ok {
		c.SetBill(&bill)
	}
}
