// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/sweep"
)

const (
	// maxSlowestOverMedian is the target for the latency of the slowest request, as a multiple of the median.
	maxSlowestOverMedian = 5
	// requestsUntilFirstSnapshot is the number of requests after which a replica takes its first snapshot.
	requestsUntilFirstSnapshot = 16_384
)

// syncedLogProtocols lists the protocols that the large-state and release benchmarks measure, with logs synced to disk.
var syncedLogProtocols = []string{"chain", "rbft", "xpaxos"}

// largeStateBenchmarks returns benchmarks that compare two sizes of the initial state: a million keys or devices, and
// 10,000.
func largeStateBenchmarks() (list []Contest) {
	// The warm-up must end before the first snapshot, so that the measurement includes that snapshot.
	const common = syncedLogSettings + "mode=local clients=512 checks.linearizability=false window.warmup=300ms protocol="
	for _, w := range []struct {
		name, unit, set string
		baseSize        int // entries that the state has in addition to the configured keys or idle devices
	}{
		{"keys", unitOpsPerSecond, " workload.app=store-puts workload.keys=", 0},
		{"devices", "tx/s", " workload.app=registrations workload.keys=1000 workload.options.idle_devices=", 1000},
	} {
		for _, protocol := range syncedLogProtocols {
			side := func(name string, size int) Side {
				return Side{name, common + protocol + w.set + strconv.Itoa(size-w.baseSize), measureReal("goodput")}
			}
			list = append(list, Contest{
				Name: w.name + "-" + protocol, Unit: w.unit,
				Doc: fmt.Sprintf("goodput and pauses of %s with a million %s versus 10,000; runs only if named", protocol, w.name),
				A:   side("large", 1_000_000), B: side("small", 10_000),
				Aim: Aim{Least: 0.7}, Window: 20 * time.Second, reportsPauses: true,
			})
		}
	}
	return list
}

// Pauses describes the interruptions of service in the runs of one side.
type Pauses struct {
	// Slowest is the latency of each run's slowest request, divided by the run's median.
	Slowest Middle `json:"slowest_over_median"`
	// ViewChanges and Aborts are sums over all runs. An abort ends the current instance of a composed protocol.
	ViewChanges int64 `json:"view_changes"`
	Aborts      int64 `json:"aborts"`
	// Verdict compares Slowest with its target. The target also counts as missed if there was any view change or abort.
	Verdict Verdict `json:"verdict"`
}

// addPauseStats reports the pauses in the runs of one side.
func (r *Row) addPauseStats(h *Half, runs []*result.Result) {
	h.Pauses = new(Pauses)
	var ratios []float64
	for _, run := range runs {
		ratios = append(ratios, float64(run.LatencyMS.Max)/float64(max(run.LatencyMS.P50, 1)))
		h.Pauses.ViewChanges += run.ViewChanges
		h.Pauses.Aborts += run.InstanceChanges
		if run.Committed < 2*requestsUntilFirstSnapshot {
			r.Invalid = fmt.Sprintf("%s: %d requests were measured, but %d are needed to include a snapshot; raise --duration",
				h.Name, run.Committed, 2*requestsUntilFirstSnapshot)
		}
	}
	slowest, summary := medianWithInterval(ratios)
	h.Pauses.Slowest, h.Pauses.Verdict = slowest, Aim{Most: maxSlowestOverMedian}.verdict(summary)
	if h.Pauses.ViewChanges+h.Pauses.Aborts > 0 {
		h.Pauses.Verdict = Missed
	}
}

// writePauses prints a table of the sides that report pauses, if there are any.
func (r *Report) writePauses(w io.Writer) error {
	var rows [][]string
	for _, c := range r.Contests {
		for _, h := range c.sides() {
			if h != nil && h.Pauses != nil {
				p := h.Pauses
				rows = append(rows, []string{
					c.Name, h.Name, p.Slowest.text(), fmt.Sprint(p.ViewChanges), fmt.Sprint(p.Aborts), string(p.Verdict),
				})
			}
		}
	}
	if len(rows) == 0 {
		return nil
	}
	const title = "\npauses; the target is no request slower than %d times the median, and no view change or abort\n"
	if _, err := fmt.Fprintf(w, title, maxSlowestOverMedian); err != nil {
		return err
	}
	return sweep.WriteTable(w, []string{"benchmark", "state", "slowest / median", "view changes", "aborts", "verdict"}, rows)
}
