// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
)

// Shares returns the mean share of each kind of instance over the runs of a group, in the order of the
// composition. It returns nil if no run has shares; see result.Result.Shares.
func (g *Group) Shares() []result.InstanceShare {
	var sum []result.InstanceShare
	var runs result.Fixed
	for _, r := range g.Records {
		shares := r.Result.Shares()
		if shares == nil {
			continue
		}
		if runs++; sum == nil {
			sum = shares
			continue
		}
		for i := range sum {
			sum[i].Share += r.Result.Share(sum[i].Kind)
		}
	}
	for i := range sum {
		sum[i].Share /= runs
	}
	return sum
}

// MostlyBackup reports whether the Backup of a composition served more than half of the requests.
func (g *Group) MostlyBackup() bool {
	for _, s := range g.Shares() {
		if s.Kind == result.BackupKind {
			return s.Share.Float() > 0.5
		}
	}
	return false
}

// OutcomeName returns the name of the metric "outcome" for the workload of a group in words, such as "auctions
// settled", or "" if the workload defines no outcome.
func (g *Group) OutcomeName() string {
	for _, r := range g.Records {
		if o := r.Result.MainOutcome(); o != nil {
			return strings.ReplaceAll(o.Name, "_", " ")
		}
	}
	return ""
}
