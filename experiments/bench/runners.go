// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"math"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/base/cgroup"
	"github.com/edgebft/edgebft/netsim"
)

// measureReal runs the scenario on real processes.
func measureReal(metric string) Measure {
	return func(ctx context.Context, b *Bench, s *scenario.Scenario) (*Value, error) {
		out, err := deploy.Run(ctx, b.Catalog, s, deploy.RunOptions{Dir: b.Dir, Daemon: b.Daemon, Logger: b.Logger, Profile: b.profiling})
		if err != nil {
			return nil, err
		}
		return metricValue(out, metric)
	}
}

// measureSim runs the scenario in the simulator.
func measureSim(metric string) Measure {
	return func(ctx context.Context, b *Bench, s *scenario.Scenario) (*Value, error) {
		out, err := b.simulate(ctx, s, run.Options{})
		if err != nil {
			return nil, err
		}
		return metricValue(out, metric)
	}
}

// metricValue reads a metric of a run.
func metricValue(out *result.Outcome, metric string) (*Value, error) {
	m, err := stats.FindMetric(metric)
	if err != nil {
		return nil, err
	}
	v := &Value{Value: math.NaN(), CPU: math.NaN(), Outcome: out}
	if x, ok := m.Of(out.Result); ok {
		v.Value = x
	}
	if cpu := out.Result.Cost.CPUMSPerReq; cpu != nil {
		v.CPU = cpu.Float()
	}
	return v, nil
}

// measureSimulatorCPU measures this process's CPU time per simulated request, in seconds. It excludes the creation of
// the nodes.
func measureSimulatorCPU(ctx context.Context, b *Bench, s *scenario.Scenario) (*Value, error) {
	runtime.GC() // do not charge this run for the garbage of earlier benchmarks
	var from, to int64
	out, err := b.simulate(ctx, s, run.Options{
		Ready:   func() { from = node.CPUTime() },
		Inspect: func(*netsim.Sim) { to = node.CPUTime() },
	})
	if err != nil {
		return nil, err
	}
	v, err := metricValue(out, "committed")
	if err != nil {
		return nil, err
	}
	// v.CPU is set to unknown, because the measured value is already the CPU time.
	v.Value, v.CPU = time.Duration(to-from).Seconds()/v.Value, math.NaN()
	return v, nil
}

// simulate runs a scenario in the simulator, and attaches a CPU profile of this process if one is wanted.
func (b *Bench) simulate(ctx context.Context, s *scenario.Scenario, o run.Options) (*result.Outcome, error) {
	if !b.profiling {
		return run.Sim(ctx, b.Catalog, s, o)
	}
	var profile bytes.Buffer
	if err := pprof.StartCPUProfile(&profile); err != nil {
		return nil, err
	}
	out, err := run.Sim(ctx, b.Catalog, s, o)
	pprof.StopCPUProfile()
	if err == nil {
		out.Attachments = append(out.Attachments, result.Attachment{Name: deploy.ProfileFile, Data: profile.Bytes()})
	}
	return out, err
}

// measureSignatures measures the operations per second that all cores achieve with crypto/ed25519. The parameter
// "signs" is the number of signatures created per operation. The parameter "checks" is the mean number of verifications
// per operation.
func measureSignatures(signs int, checks float64) Measure {
	return func(ctx context.Context, b *Bench, _ *scenario.Scenario) (*Value, error) {
		key, message := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), make([]byte, 64)
		public := key.Public().(ed25519.PublicKey)
		var done atomic.Int64
		var wrong atomic.Bool
		work := func(until time.Time) {
			signature := ed25519.Sign(key, message)
			for due := checks; time.Now().Before(until) && ctx.Err() == nil; due += checks {
				for range signs {
					signature = ed25519.Sign(key, message)
				}
				for ; due >= 1; due-- {
					if !ed25519.Verify(public, message, signature) {
						wrong.Store(true)
					}
				}
				done.Add(1)
			}
		}
		var all sync.WaitGroup
		cpu, begun := node.CPUTime(), time.Now()
		for range cgroup.Cores() {
			all.Go(func() { work(begun.Add(b.Duration / 2)) })
		}
		all.Wait()
		took, n := time.Since(begun), float64(done.Load())
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case wrong.Load():
			return nil, errors.New("a signature does not verify")
		}
		return &Value{Value: n / took.Seconds(), CPU: float64(node.CPUTime()-cpu) / n / 1e6}, nil
	}
}

// measureEcho measures the median time in ms until all of the server processes have echoed 128 bytes over TLS. The CPU
// time excludes this process, which is the client.
func measureEcho(servers int) Measure {
	const (
		size             = 128
		typicalRoundTrip = 400 * time.Microsecond // used to estimate how many round trips fit into the window
	)
	return func(_ context.Context, b *Bench, _ *scenario.Scenario) (v *Value, err error) {
		list, stop, err := floor.StartOwn(slices.Repeat([]int{floor.Anywhere}, servers)...)
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, stop()) }()
		cpu := func() (sum time.Duration, err error) {
			for _, s := range list {
				c, e := s.CPU()
				sum, err = sum+c, errors.Join(err, e)
			}
			return sum, err
		}
		from, err := cpu()
		if err != nil {
			return nil, err
		}
		rounds := max(int(b.Duration/typicalRoundTrip), 100)
		took, err := floor.Echoes(list, floor.TLS, size, rounds)
		if err != nil {
			return nil, err
		}
		to, err := cpu()
		if err != nil {
			return nil, err
		}
		ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
		return &Value{Value: ms(took[len(took)/2]), CPU: ms(to-from) / float64(rounds+rounds/10)}, nil
	}
}
