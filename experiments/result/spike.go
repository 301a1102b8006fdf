// SPDX-License-Identifier: Apache-2.0

package result

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// Spike describes the recovery from the highest step of a piecewise open load.
type Spike struct {
	FromS      Seconds `json:"from_s"`
	ToS        Seconds `json:"to_s"`
	OfferedTPS Fixed   `json:"offered_tps" doc:"rate of the spike"`
	Backlog    int64   `json:"backlog" doc:"requests that had arrived but not ended when the spike was over"`
	NormalMS   Millis  `json:"normal_ms" doc:"median latency in the window before the spike"`
	// RecoveryS is nil if latency did not return to normal within the window.
	RecoveryS *Seconds `json:"recovery_s" doc:"from the end of the spike until the backlog is gone and the median latency is at most twice the normal one, rounded up to a second; null if that did not happen in the window"`
}

const (
	// normalLatencyFactor bounds a normal median latency, as a multiple of the median before the spike.
	normalLatencyFactor = 2
	// The system has recovered once its latency and backlog have been normal for secondsToConfirmRecovery seconds in a
	// row.
	secondsToConfirmRecovery = 3
)

// DrainTPS is the backlog divided by the recovery time; 0 if the system did not recover.
func (s *Spike) DrainTPS() Fixed {
	if s.RecoveryS == nil {
		return 0
	}
	return perSecond(s.Backlog, max(int64(*s.RecoveryS), Second))
}

// SetSpike fills in Spike if the highest step of a piecewise load begins and ends within the window, and some requests
// were answered in the window before that step began.
func (r *Result) SetSpike(s *scenario.Scenario, l *Load) {
	r.Spike = findSpike(s.Workload.Process.Steps, s.Window.Start(), s.Window.End(), l.Rows)
}

// findSpike measures the recovery from the highest step of the load, with a resolution of one second. The parameter
// rows must begin with the per-second totals over all classes.
func findSpike(steps []arrival.Step, start, end time.Duration, rows []LoadRow) *Spike {
	top := 0
	for i := range steps {
		if steps[i].Rate > steps[top].Rate {
			top = i
		}
	}
	if top == 0 || top == len(steps)-1 || steps[top+1].At >= end {
		return nil
	}
	if i := slices.IndexFunc(rows, func(r LoadRow) bool { return r.Class != "" }); i >= 0 {
		rows = rows[:i]
	}
	rows = rows[:min(len(rows), int(end/time.Second))]
	ceil := func(d time.Duration) int { return int((d + time.Second - 1) / time.Second) }
	from, to := steps[top].At, steps[top+1].At

	var medians []int64
	for _, row := range rows {
		if row.Second >= ceil(start) && row.Second < int(from/time.Second) && row.Committed > 0 {
			medians = append(medians, row.P50)
		}
	}
	if len(medians) == 0 {
		return nil
	}
	slices.Sort(medians)
	normal := medians[len(medians)/2]
	s := &Spike{FromS: Seconds(from), ToS: Seconds(to), OfferedTPS: Fixed(steps[top].Rate), NormalMS: Millis(normal)}

	// If a system gives priority to new requests, its latency can be normal while old requests are still waiting. So
	// recovery also requires a small backlog: at most the requests that arrive during a normal latency plus one second.
	maxBacklog := (int64(steps[top+1].Rate)/1_000_000 + 1) * (normalLatencyFactor*normal/Second + 1)
	backlog, streak := int64(0), 0
	for _, row := range rows {
		backlog += row.Offered - row.Committed - row.TimedOut - row.Failed
		switch {
		case row.Second < ceil(to):
			s.Backlog = backlog
		case backlog > maxBacklog || row.P50 > normalLatencyFactor*normal:
			streak = 0
		case streak+1 < secondsToConfirmRecovery:
			streak++
		default:
			took := Seconds(time.Duration(row.Second-streak)*time.Second - to)
			s.RecoveryS = &took
			return s
		}
	}
	return s
}
