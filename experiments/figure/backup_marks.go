// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

// maxCaveatMarksPerLine is the maximum number of caveat marks on a line that has no markers otherwise. script.py uses
// the same limit.
const maxCaveatMarksPerLine = 8

// markBackupSeconds marks the points of a time series at which a composed protocol ran its Backup instance for most of
// the second.
func (s *Series) markBackupSeconds(g *stats.Group) {
	for i := range s.Points {
		var shares []float64
		for _, r := range g.Records {
			shares = append(shares, backupShareInSecond(r.Result, math.Floor(s.Points[i].X)))
		}
		s.Points[i].MostlyBackup = stats.Summarise(shares).Median > 0.5
	}
}

// backupShareInSecond returns the fraction of the given second during which the Backup instance was active. If the
// recorded instance switches do not cover that second, it returns the share of all requests that the Backup instance
// served.
func backupShareInSecond(r *result.Result, second float64) (share float64) {
	n := len(r.Switches)
	if n == 0 || int64(n) < r.InstanceChanges && second >= r.Switches[n-1].AtS.Float() {
		return r.Share(result.BackupKind).Float()
	}
	from := 0.0
	add := func(kind string, to float64) {
		if kind == result.BackupKind {
			share += max(min(to, second+1)-max(from, second), 0)
		}
		from = to
	}
	for _, s := range r.Switches {
		add(s.From, s.AtS.Float())
	}
	add(r.Switches[n-1].To, math.Inf(1))
	return share
}
