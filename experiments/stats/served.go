// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
)

// Shares returns the share of requests that each kind of instance served, as the median over the group's runs. The
// kinds are in the order of the composition. It returns nil if no run has shares; see result.Result.Shares.
func (g *Group) Shares() []result.InstanceShare {
	var shares []result.InstanceShare
	for _, r := range g.Records {
		if shares == nil && !isUnusable(r) {
			shares = r.Result.Shares()
		}
	}
	for i, s := range shares {
		values := g.Values(Metric{Of: fixedMetric(func(r *result.Result) result.Fixed { return r.Share(s.Kind) })})
		shares[i].Share = result.Fixed(math.Round(1e6 * median(values)))
	}
	return shares
}

// MostlyBackup reports whether the Backup of a composition served more than half of the requests.
func (g *Group) MostlyBackup() bool { return g.backupShare() > 0.5 }

func (g *Group) backupShare() float64 {
	for _, s := range g.Shares() {
		if s.Kind == result.BackupKind {
			return s.Share.Float()
		}
	}
	return 0
}

func (g *Group) backupText() string { return result.BackupKind + " " + formatPercent(g.backupShare()) }

// instanceSharesText lists the instances that served requests, the largest share first: "backup 98 %, quorum 2 %".
func (g *Group) instanceSharesText() string {
	shares := g.Shares()
	slices.SortStableFunc(shares, func(a, b result.InstanceShare) int { return cmp.Compare(b.Share, a.Share) })
	var parts []string
	for _, s := range shares {
		if s.Share > 0 {
			parts = append(parts, s.Kind+" "+formatPercent(s.Share.Float()))
		}
	}
	return strings.Join(parts, ", ")
}

// formatPercent formats a share as a whole percentage. It prints 0 % or 100 % only if the share is exactly 0 or 1.
func formatPercent(share float64) string {
	switch {
	case math.IsNaN(share):
		return "-"
	case share > 0 && share < 0.005:
		return "<1 %"
	case share >= 0.995 && share < 1:
		return ">99 %"
	}
	return fmt.Sprintf("%.0f %%", 100*share)
}

// isMeasuredByGoodput reports whether a group is measured by goodput: its workload has a ledger, or some run rejected
// requests.
func (g *Group) isMeasuredByGoodput() bool {
	app, err := g.Scenario.Application()
	return err == nil && app.Ledger || g.anyRun(func(r *store.Record) bool { return r.Result.Rejected > 0 })
}

// OutcomeName describes what the metric "outcome" counts in the group's workload, such as "auctions settled". It
// returns "" if the workload defines no outcome.
func (g *Group) OutcomeName() string {
	for _, r := range g.Records {
		if o := r.Result.MainOutcome(); o != nil {
			return strings.ReplaceAll(o.Name, "_", " ")
		}
	}
	return ""
}
