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

// measured are the values of one side, and what was wrong with its runs.
type measured struct {
	values, cpu []float64
	results     []*result.Result
	// others is the largest share of the machine that processes used which are no part of the runs, in thousandths.
	others int
	// invalid is the reason why the last run that was not valid is not.
	invalid string
}

// measure measures a side once, and records the run if there is one.
func (b *Bench) measure(ctx context.Context, c *Contest, side *Side, pair int, m *measured) (*Value, error) {
	if side.Set == "" {
		v, err := side.Measure(ctx, b, nil)
		if err != nil {
			return nil, err
		}
		return v, m.add(v)
	}
	s, err := b.scenario(ctx, c, side, pair)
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
	// An earlier result of the same scenario is kept under superseded.
	if err := cell.Commit(v.Outcome, state, reason, true); err != nil {
		return nil, err
	}
	if err := m.add(v); err != nil {
		return nil, exit.Errorf(exit.Code(err), "%w (%s)", err, b.store.CellDir(s.ID()))
	}
	return v, nil
}

// add takes a value, unless its run broke a promise.
func (m *measured) add(v *Value) error {
	if v.Outcome != nil {
		r := v.Outcome.Result
		m.results = append(m.results, r)
		state, reason := r.Judge()
		switch {
		case state == result.Violated || r.ExitCode() == exit.Liveness:
			return exit.Errorf(r.ExitCode(), "%s", reason)
		case state == result.Invalid && r.Real != nil:
			m.invalid = reason
		}
		if r.Real != nil {
			m.others = max(m.others, r.Real.OthersPermille)
		}
	}
	if math.IsNaN(v.Value) {
		return errors.New("the run lacks this metric; the operating system may not report it")
	}
	m.values, m.cpu = append(m.values, v.Value), append(m.cpu, v.CPU)
	return nil
}

// profileFile is the name of the profile of this machine in scenarios that are simulated.
const profileFile = "./this-machine.yaml"

// scenario resolves the scenario of a side. Each pair has a seed of its own.
func (b *Bench) scenario(ctx context.Context, c *Contest, side *Side, pair int) (*scenario.Scenario, error) {
	if strings.Contains(side.Set, profileFile) {
		if err := b.profileMachine(ctx); err != nil {
			return nil, err
		}
	}
	window := max(b.Duration, c.Window)
	if b.profiling {
		window = max(window, profileWindow)
	}
	return resolve(b.Catalog, side, window, seed(c.Name, pair))
}

// profileMachine measures this machine, the first time in full and then what it gives at the moment, for the scenarios
// that are simulated.
func (b *Bench) profileMachine(ctx context.Context) (err error) {
	runs := deploy.RunOptions{Dir: b.Dir, Daemon: b.Daemon, Logger: b.Logger}
	if b.machine == nil {
		b.Say("measuring this machine")
		b.machine, err = machine.Measure(ctx, b.Catalog, profile.Options{Name: "this-machine", Dir: b.Dir, Force: true}, runs)
		if err != nil {
			return err
		}
	}
	now, err := machine.Again(ctx, b.Catalog, b.machine, runs)
	if err != nil {
		return err
	}
	b.Catalog.Files = map[string]*scenario.File{profileFile: scenario.NewFile(profileFile, profileFile, now.Encode())}
	return nil
}

// seed tells equal scenarios of different contests apart, which have one cell each. Released benchmarks keep their seeds.
func seed(contest string, pair int) int64 {
	all := slices.Concat(microBenchmarks(), marketBenchmarks(), largeStateBenchmarks())
	i := slices.IndexFunc(all, func(c Contest) bool { return c.Name == contest })
	return int64(i+1)*1000 + int64(pair) + 1
}

// warmup is the longest time before a measured window.
const warmup = time.Second

func resolve(catalog *scenario.Catalog, side *Side, window time.Duration, seed int64) (*scenario.Scenario, error) {
	set := append([]string{
		fmt.Sprintf("seed=%d", seed), "window.warmup=" + min(window, warmup).String(), "window.measure=" + window.String(),
	}, strings.Fields(side.Set)...)
	s, err := scenario.Parse(side.Name, []byte("{}"), set...)
	if err == nil {
		err = s.Resolve(catalog)
	}
	return s, exit.Wrap(exit.Usage, err)
}
