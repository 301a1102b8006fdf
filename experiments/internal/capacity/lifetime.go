// SPDX-License-Identifier: Apache-2.0

package capacity

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/measure/lifetime"
)

// Lifetime is what a site needs in order to run for years.
type Lifetime struct {
	// History is nil if the application does not count its state.
	History *lifetime.History `json:"history,omitempty"`
	Card    lifetime.Card     `json:"card"`
}

// Describe returns lines for a terminal.
func (l *Lifetime) Describe() string {
	const indent = "\n         "
	text := "disk     " + strings.Join(l.Card.Describe(), indent) + "\n"
	if l.History != nil {
		wrap := strings.NewReplacer(", which", ","+indent+"which", ", if", ","+indent+"if")
		text = "memory   " + wrap.Replace(l.History.Describe()) + "\n" + text
	}
	return text
}

// historyOf returns how much history fits on the boards of a site, or nil if the result does not measure the state.
//
// The workloads register devices for ever, but a site has a fixed number. The calculation therefore includes the site's
// devices once, and replaces the registrations with the workload's other transactions.
func historyOf(r *result.Result) *lifetime.History {
	if r.Storage == nil || r.Storage.State == nil {
		return nil
	}
	counts := make(map[string]float64)
	for _, o := range r.Outcomes {
		counts[o.Name] = float64(o.Count)
	}
	// runsPerS converts a total of the run into a rate of the site.
	runsPerS := r.OfferedTPS.Float() / max(float64(r.Committed)-counts["devices_registered"], 1)
	state := r.Storage.State
	return new(lifetime.State{
		Usage:            usage.Report{Used: uint64(state.Bytes), History: uint64(state.HistoryBytes)},
		MissingDevices:   max(r.Clients-scenario.Default().Workload.Keys, 0),
		HistoryBytesPerS: int64(state.HistoryBytesPerReq.Float() * float64(r.Committed) * runsPerS),
		Holds: lifetime.Holds{
			SalesPerS: counts["auctions_settled"] * runsPerS, VerdictsPerS: counts["verdicts"] * runsPerS, Devices: r.Clients,
		},
	}.Fit())
}

// minLifetimeTransactions keeps the noise in the growth of the history at a few per cent, unless the window would
// exceed maxLifetimeWindow.
const minLifetimeTransactions, maxLifetimeWindow = 5000, 10 * time.Minute

// Lifetime simulates a number of devices without faults. If their writes wear out a card, it repeats the simulation
// with a bundle interval.
func (x *Site) Lifetime(ctx context.Context, run Runner, devices int) (*Lifetime, error) {
	r, s, err := x.simulateSteadySite(ctx, run, devices)
	if err != nil {
		return nil, err
	}
	l := &Lifetime{History: historyOf(r), Card: lifetime.Card{BytesPerDay: writtenPerDay(r)}}
	options := s.Options.Resolved
	if !l.Card.WearsOut() || !options.Has(pacing.Name) || pacing.Interval(options) > 0 {
		return l, nil
	}
	interval := fmt.Sprintf("options.%s=%v", pacing.Name, lifetime.ProposedInterval)
	r, _, err = x.simulateSteadySite(ctx, run, devices, interval)
	if err != nil {
		return nil, err
	}
	l.Card.PacedBytesPerDay = writtenPerDay(r)
	l.Card.IsPacedTooSlow = x.Of(r.LatencyMS) > result.Millis(x.Limit)
	return l, nil
}

// simulateSteadySite runs the trial of a number of devices without its crash, and with further overrides.
func (x *Site) simulateSteadySite(
	ctx context.Context, run Runner, devices int, set ...string,
) (*result.Result, *scenario.Scenario, error) {
	window := time.Duration(minLifetimeTransactions/x.Rate(devices)) * time.Second
	window = min(max(window, 10*time.Second), maxLifetimeWindow)
	keys := append(x.Overrides(devices, x.base.Seed), "faults=[]", fmt.Sprint("duration=", strict.Duration(window)))
	if _, hasTick := x.base.Workload.Options.Set["tick"]; x.SteadyStart && !hasTick {
		keys = append(keys, "workload.options.tick=1s") // as deployed, because every tick costs a sync
	}
	s, err := x.base.Clone(append(keys, set...)...)
	if err != nil {
		return nil, nil, err
	}
	if err := s.Resolve(x.catalog); err != nil {
		return nil, nil, err
	}
	r, err := run(ctx, s)
	return r, s, err
}

// writtenPerDay returns the bytes that the busiest replica of a simulation writes once its state is large.
func writtenPerDay(r *result.Result) (bytes int64) {
	if r.Storage == nil {
		return 0
	}
	for _, part := range []*int64{r.Storage.LogBytesPerDay, r.Storage.SnapshotBytesPerDay} {
		if part != nil {
			bytes += *part
		}
	}
	return bytes
}
