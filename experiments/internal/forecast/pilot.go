// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"context"
	"runtime"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// A pilot run processes events for at least minPilotCPU. The start of a run is not typical, so the pilot continues
// until it has simulated pilotWindowShare of the window and a request has been answered, or until it has used
// maxPilotCPU.
const minPilotCPU, maxPilotCPU, pilotWindowShare = 40 * time.Millisecond, 300 * time.Millisecond, 0.02

// When thousands of nodes start at once, the first milliseconds can take seconds of CPU time, and extrapolating them
// would overestimate a run a hundredfold. A pilot therefore simulates the whole start, unless that takes more than
// maxStartCPU. The start is startWindowShare of the window, but no longer than maxStart.
const startWindowShare, maxStart, maxStartCPU = 0.001, 100 * time.Millisecond, 10 * time.Second

// pilot holds the CPU times from a short trial run of a cell.
type pilot struct {
	setupCPU  time.Duration // before the first event
	eventsCPU time.Duration // time to process the events, extrapolated to the whole first window and any reruns
	spentCPU  time.Duration
	failed    bool
	answered  bool // whether a request finished during the pilot
}

// sample records how much CPU time a pilot run needed to get from its first event to the simulated time "at".
type sample struct{ cpu, at time.Duration }

func runPilot(ctx context.Context, catalog *scenario.Catalog, s *scenario.Scenario) (p pilot) {
	runtime.GC() // page faults on new memory would slow a pilot much more than a whole run
	ctx, cancel := context.WithCancel(simwatch.WithOneThread(ctx))
	defer cancel()
	used, release := simwatch.CPUClock()
	defer release()
	defer func() { p.failed, p.spentCPU = recover() != nil || p.eventsCPU == 0, used() }()
	var samples []sample
	_, _ = run.Sim(simwatch.With(ctx, func(r *simwatch.Run) {
		if samples == nil {
			p.setupCPU = used()
		}
		cpu := max(used()-p.setupCPU, 1) // the clock may be coarse
		samples = append(samples, sample{cpu, r.Now})
		if ctx.Err() != nil || p.shouldContinue(r, cpu) {
			return
		}
		if !r.Done {
			cpu = extrapolate(samples, r.Total)
		}
		p.answered = r.Answered > 0 || r.Done
		p.eventsCPU = simwatch.Seconds(cpu.Seconds() * float64(1+r.Following))
		cancel()
	}), catalog, s, run.Options{})
	return p
}

// shouldContinue reports whether a pilot that has spent cpu on events should keep running. After a long setup the pilot
// may exceed maxPilotCPU, because the first events of a large site also have a one-time cost that grows with the site's
// size.
func (p *pilot) shouldContinue(r *simwatch.Run, cpu time.Duration) bool {
	limit := max(maxPilotCPU, p.setupCPU)
	if r.Now < maxStart && r.Now.Seconds() < startWindowShare*r.Total.Seconds() {
		limit = max(limit, maxStartCPU)
	}
	typical := r.Answered > 0 && r.Now.Seconds() > pilotWindowShare*r.Total.Seconds()
	return !r.Done && cpu < limit && (cpu < minPilotCPU || !typical)
}

// extrapolate estimates the CPU time that the run needs to reach the simulated time "end". The speed in the first
// quarter of the simulated time is ignored, because all clients start at once.
func extrapolate(samples []sample, end time.Duration) time.Duration {
	first, last := samples[0], samples[len(samples)-1]
	for _, s := range samples {
		if s.at < last.at/4 {
			first = s
		}
	}
	speed := float64(last.cpu-first.cpu) / float64(max(last.at-first.at, time.Millisecond))
	return last.cpu + simwatch.Seconds(speed*max(end-last.at, 0).Seconds())
}
