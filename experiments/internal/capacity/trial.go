// SPDX-License-Identifier: Apache-2.0

package capacity

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/mix"
)

// DefaultInterval is the mean time between two transactions of a device, unless the user sets another interval.
const DefaultInterval = 10 * time.Second

const (
	maxDevices = 1_000_000 // the maximum that a scenario allows
	siteWarmup = 2 * time.Second
)

// MaxRadios returns the maximum number of device radios. The radios must fit on one channel together with the replicas,
// and must not exceed the limit of the workloads.
func MaxRadios(replicas int) int { return max(min(2000, topology.MaxStations-replicas), 1) }

// HasStories reports whether a workload has the option "stories", and therefore supports the option start=steady.
func HasStories(workload string) bool {
	return slices.ContainsFunc(workloads.Apps(), func(a workloads.App) bool {
		return a.Name == workload &&
			slices.ContainsFunc(a.Options, func(o protocols.Option) bool { return o.Name == "stories" })
	})
}

// Trial describes the run in which a number of devices is checked against a [Rule].
type Trial struct {
	Rule
	// Radios is the maximum number of radios. With fewer devices than that, each device has its own radio.
	F, Radios, Portals int
	Interval           time.Duration
	// OwnBoards is set if the portals run on their own machines (boards) instead of the replicas' machines.
	OwnBoards bool
	// SteadyStart is set if the workload starts with its steady-state mix of transactions.
	SteadyStart bool
	// MinWindow lengthens the periods before the crash and after the recovery.
	MinWindow time.Duration
}

// Rate returns the transactions per second of a number of devices.
func (t *Trial) Rate(devices int) float64 { return float64(devices) / t.Interval.Seconds() }

// devicesFor is the inverse of Rate.
func (t *Trial) devicesFor(rate float64) int {
	return int(min(max(rate*t.Interval.Seconds(), 1), maxDevices))
}

// Check rejects a load that is too light to measure in a run of reasonable length.
func (t *Trial) Check(devices int) error {
	if t.Interval > time.Duration(devices)*time.Minute {
		return fmt.Errorf("%d devices with an interval of %s send less than one transaction per minute, "+
			"which is too little to measure; give a shorter interval", devices, strict.Duration(t.Interval))
	}
	return nil
}

// Period returns how long a trial measures before the crash. After the recovery, the trial measures for twice as long.
func (t *Trial) Period(devices int) time.Duration {
	const wanted, needed = 500, 15 // transactions
	rate := t.Rate(devices)
	seconds := max(min(wanted/rate, 30), needed/rate, 5)
	return max(time.Duration(seconds)*time.Second, ((t.MinWindow-t.Recovery)/3 + time.Second - 1).Truncate(time.Second))
}

// Crashed returns the machines (boards) that crash: the first f, which host the leaders and the active portal. The
// board of the last portal is skipped, so that one portal survives.
func (t *Trial) Crashed() []int {
	var boards []int
	for i := 0; len(boards) < t.F; i++ {
		if t.OwnBoards || i != t.Portals-1 {
			boards = append(boards, i)
		}
	}
	return boards
}

// Keys returns the overrides that turn the scenario of a site into the trial of a number of devices.
func (t *Trial) Keys(devices int) []string {
	period, recovery := t.Period(devices), strict.Duration(t.Recovery)
	keys := []string{
		fmt.Sprint("devices=", devices), fmt.Sprint("radios=", min(t.Radios, devices)),
		fmt.Sprint("interval=", strict.Duration(t.Interval)), fmt.Sprint("workload.timeout=", recovery),
		fmt.Sprintf("window={warmup: %s, cooldown: 0s}", siteWarmup),
		fmt.Sprint("duration=", strict.Duration(3*period)+recovery),
		fmt.Sprintf("faults=[{kind: crash, nodes: %s, at: %s}]", strings.ReplaceAll(fmt.Sprint(t.Crashed()), " ", ", "),
			strict.Duration(siteWarmup+period)),
		fmt.Sprintf("checks={linearizability: false, liveness: false, liveness_bound: %s}", recovery),
	}
	if t.SteadyStart {
		// Size the workload option "horizon" for an outage of t.Recovery. The default allows for an outage of any length,
		// which makes the genesis state far slower to build.
		horizon := min(max(1.25*t.Rate(devices)*t.Recovery.Seconds(), mix.MinHorizon), mix.MaxHorizon)
		keys = append(keys, "workload.options.start=steady", fmt.Sprint("workload.options.horizon=", int(horizon)))
	}
	return keys
}

// Notes returns the caveats that apply to the result of a trial with the given numbers of devices and replicas.
func (t *Trial) Notes(devices, replicas int) (notes []string) {
	if devices > t.Radios && t.Radios == MaxRadios(replicas) {
		notes = append(notes, fmt.Sprintf("above %d devices, devices share radios, because a channel and the workloads "+
			"support no more; own radios would collide more often", t.Radios))
	}
	if t.OwnBoards {
		notes = append(notes, "no portal crashes, because the portals have their own boards")
	} else if t.Portals <= t.F {
		notes = append(notes, fmt.Sprintf("the crash spares board %d, because the site stops without its last portal; "+
			"%d portals tolerate any crash", t.Portals-1, t.F+1))
	}
	return notes
}

// Caveats returns the notes that the result of a trial adds to [Trial.Notes].
func Caveats(r *result.Result) []string {
	notes := slices.Concat(r.Labels, cycles.WarningsOf(r))
	if c := r.Recovery; c != nil && c.FailoverMS > 0 {
		notes = append(notes, fmt.Sprintf("with %d devices, each radio needs %s to change portals, once; "+
			"the latency limit excludes that time", r.Clients, strict.Duration(c.FailoverMS)))
	}
	return notes
}
