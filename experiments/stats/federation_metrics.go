// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"math"

	"github.com/edgebft/edgebft/experiments/result"
)

var federationMetrics = []Metric{
	{"served_share", "Share of requests accepted in time", "", false, fixedMetric(servedShare)},
	{"payments_arrived", "Share of payments that arrive in time", "", false, optionalMetric(arrivedShare)},
	{"uplink_bytes_per_req", "Bytes on the uplinks", "B/op", true, optionalMetric(func(r *result.Result) *result.Fixed {
		if r.Federation == nil {
			return nil
		}
		return &r.Federation.UplinkBytesPerReq
	})},
	{
		"uplink_bytes_per_payment", "Uplink bytes per remote payment", "B/op", true,
		paymentMetric(func(p *result.Payments) float64 { return p.UplinkBytes.Float() }),
	},
	{
		"settlement_p50", "Median settlement time", "ms", true,
		paymentMetric(func(p *result.Payments) float64 { return p.SettlementMS.P50.Float() }),
	},
	{
		"settlement_p99", "99th percentile settlement time", "ms", true,
		paymentMetric(func(p *result.Payments) float64 { return p.SettlementMS.P99.Float() }),
	},
	{
		"payments_credited", "Remote payments credited", "1/s", false,
		paymentMetric(func(p *result.Payments) float64 { return p.CreditedPerS.Float() }),
	},
	{
		"payments_pending", "Remote payments that never ended", "", true,
		paymentMetric(func(p *result.Payments) float64 { return float64(p.Pending) }),
	},
	{
		"payments_backlog", "Most remote payments in transit", "", true,
		paymentMetric(func(p *result.Payments) float64 { return float64(p.MaxPending) }),
	},
	{
		"hub_busy", "Utilization of the hub", "", true,
		paymentMetric(func(p *result.Payments) float64 { return p.HubBusy.Float() }),
	},
	{"backlog_recovery", "Recovery time after the outage", "ms", true, paymentMetric(func(p *result.Payments) float64 {
		if p.RecoveryS == nil {
			return math.NaN()
		}
		return p.RecoveryS.Float() * 1000
	})},
}

func servedShare(r *result.Result) result.Fixed {
	return result.FixedRatio(max(r.LatencyMS.Count-r.LatencyMS.Censored-r.Rejected, 0), r.LatencyMS.Count)
}

// arrivedShare returns the share of payments between sites that reached their destination within the timeout. In one
// cluster, a payment arrives when it is executed, and is served like any other transaction.
func arrivedShare(r *result.Result) *result.Fixed {
	switch {
	case r.Federation == nil:
		return nil
	case r.Federation.Payments == nil:
		return new(servedShare(r))
	}
	return r.Federation.Payments.ArrivedShare
}

func (g *Group) isSingleClusterBaseline() bool {
	f := g.Scenario.Federation
	return f != nil && f.OneCluster != ""
}

// usedTopology returns the name of the group's topology. The single-cluster baseline of a federation takes only the
// boards from the topology that its scenario names.
func (g *Group) usedTopology() string {
	if g.isSingleClusterBaseline() && len(g.Records) > 0 {
		return g.firstResult().Topology
	}
	return g.Scenario.Topology
}

func paymentMetric(f func(*result.Payments) float64) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) {
		if r.Federation == nil || r.Federation.Payments == nil {
			return 0, false
		}
		return unlessNaN(f(r.Federation.Payments))
	}
}

// validatorCount returns the number of replicas, summed over all ledgers in a federation.
func validatorCount(r *result.Result) int64 {
	if r.Federation != nil {
		return int64(r.Federation.Validators)
	}
	return int64(r.N)
}
