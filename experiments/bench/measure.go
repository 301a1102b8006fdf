// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/machine"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/netsim/profile"
)

// measurements holds the values of one side, and any problems with its runs.
type measurements struct {
	values, cpuMSPerOp []float64
	results            []*result.Result
	// otherCPUPermille is the largest share of the machine that unrelated processes used, in thousandths.
	otherCPUPermille int
	// invalidReason is the reason why the most recent invalid run was invalid.
	invalidReason string
}

// measure measures a side once, and records the run if the side has a scenario.
func (b *Bench) measure(ctx context.Context, c *Contest, side *Side, pair int, m *measurements) (*Value, error) {
	if side.Set == "" {
		v, err := side.Measure(ctx, b, nil)
		if err != nil {
			return nil, err
		}
		return v, m.add(v)
	}
	s, err := b.resolveSide(ctx, c, side, pair)
	if err != nil {
		return nil, err
	}
	manifest := store.NewManifest(s, Name, nil, b.env)
	if manifest.Run = c.Name + " " + side.Name; b.profiling {
		manifest.Run += " with profile"
	}
	cell, err := b.store.Begin(manifest)
	if err != nil {
		return nil, err
	}
	v, err := side.Measure(ctx, b, s)
	if err != nil {
		return nil, errors.Join(err, cell.Abort())
	}
	stats.Judge(v.Outcome, stats.DefaultGates)
	state, reason := v.Outcome.Result.Judge()
	// If the store already has a result for the same scenario, that earlier result is kept under "superseded".
	if err := cell.Commit(v.Outcome, state, reason, true); err != nil {
		return nil, err
	}
	if err := m.add(v); err != nil {
		return nil, exit.Errorf(exit.Code(err), "%w (%s)", err, b.store.CellDir(s.ID()))
	}
	return v, nil
}

// add records a value. It returns an error if the run violated safety or liveness, or lacks the metric.
func (m *measurements) add(v *Value) error {
	if v.Outcome != nil {
		r := v.Outcome.Result
		m.results = append(m.results, r)
		state, reason := r.Judge()
		switch {
		case state == result.Violated || r.ExitCode() == exit.Liveness:
			return exit.Errorf(r.ExitCode(), "%s", reason)
		case state == result.Invalid && r.Real != nil:
			m.invalidReason = reason
		}
		if r.Real != nil {
			m.otherCPUPermille = max(m.otherCPUPermille, r.Real.OthersPermille)
		}
	}
	if math.IsNaN(v.Value) {
		return errors.New("the run lacks this metric; the operating system may not report it")
	}
	m.values, m.cpuMSPerOp = append(m.values, v.Value), append(m.cpuMSPerOp, v.CPU)
	return nil
}

// machineProfileFile is the name under which simulated scenarios refer to this machine's cost profile.
const machineProfileFile = "./this-machine.yaml"

// resolveSide resolves the scenario of a side. Each pair has a seed of its own.
func (b *Bench) resolveSide(ctx context.Context, c *Contest, side *Side, pair int) (*scenario.Scenario, error) {
	if strings.Contains(side.Set, machineProfileFile) {
		if err := b.updateMachineProfile(ctx); err != nil {
			return nil, err
		}
	}
	window := max(b.Duration, c.Window)
	if b.profiling {
		window = max(window, minProfileWindow)
	}
	return resolveScenario(b.Catalog, side, window, seedForPair(c.Name, pair))
}

// updateMachineProfile provides this machine's cost profile for simulated scenarios. The first call runs a full
// calibration, and every call rescales the profile to the machine's current speed.
func (b *Bench) updateMachineProfile(ctx context.Context) (err error) {
	runs := deploy.RunOptions{Dir: b.Dir, Daemon: b.Daemon, Logger: b.Logger}
	if b.machineProfile == nil {
		b.Say("measuring this machine")
		b.machineProfile, err = machine.Measure(ctx, b.Catalog, profile.Options{Name: "this-machine", Dir: b.Dir, Force: true}, runs)
		if err != nil {
			return err
		}
	}
	now, err := machine.Again(ctx, b.Catalog, b.machineProfile, runs)
	if err != nil {
		return err
	}
	b.Catalog.Files = map[string]*scenario.File{machineProfileFile: scenario.NewFile(machineProfileFile, machineProfileFile, now.Encode())}
	return nil
}

// seedForPair returns a seed that differs between benchmarks, so that otherwise equal scenarios are stored in separate
// cells. The seeds of benchmarks that have been part of a release must not change.
func seedForPair(contest string, pair int) int64 {
	all := slices.Concat(microBenchmarks(), marketBenchmarks(), largeStateBenchmarks())
	i := slices.IndexFunc(all, func(c Contest) bool { return c.Name == contest })
	return int64(i+1)*1000 + int64(pair) + 1
}

// maxWarmup is the maximum warm-up time before a measurement window.
const maxWarmup = time.Second

func resolveScenario(catalog *scenario.Catalog, side *Side, window time.Duration, seed int64) (*scenario.Scenario, error) {
	set := append([]string{
		fmt.Sprintf("seed=%d", seed), "window.warmup=" + min(window, maxWarmup).String(),
		"window.measure=" + window.String(),
	}, strings.Fields(side.Set)...)
	s, err := scenario.Parse(side.Name, []byte("{}"), set...)
	if err == nil {
		err = s.Resolve(catalog)
	}
	return s, exit.Wrap(exit.Usage, err)
}
