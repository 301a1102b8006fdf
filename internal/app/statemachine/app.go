// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/bits"
	"math/rand/v2"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/load"
)

// App describes a state machine as a workload. generate may be nil.
func App(name string, newMachine func() Machine, generate func(*rand.Rand) []byte) workloads.App {
	app := Workload(name, generate, func(onError func(error)) protocols.Application {
		return newAdapter(name, newMachine, onError)
	})
	unmetered, meter := app.NewApplication, &snapshotMeter{application: name}
	app.NewApplication = func(s *workloads.Spec, env *workloads.Env, o protocols.Options) protocols.Application {
		a := unmetered(s, env, o).(*adapter)
		if env != nil && env.Origin != 0 { // not in the simulator
			a.meter = meter
		}
		return a
	}
	return app
}

// Workload returns the workload description of an application that runs user code. The application reports bugs in that
// code through the callback onError. generate may be nil.
func Workload(
	name string, generate func(*rand.Rand) []byte, newApplication func(onError func(error)) protocols.Application,
) workloads.App {
	app := workloads.App{Name: name, Doc: "an application of this program", Classes: []string{"op"}}
	var count atomic.Uint64
	logError := func(err error) {
		// Log errors at exponentially growing intervals, so that clients cannot flood the log. Always log a divergence.
		if n := count.Add(1); bits.OnesCount64(n) == 1 || errors.Is(err, ErrDiverged) {
			slog.Error("application bug", "application", name, "count", n, "error", err)
		}
	}
	app.NewApplication = func(*workloads.Spec, *workloads.Env, protocols.Options) protocols.Application {
		return newApplication(logError)
	}
	if generate == nil {
		return app
	}
	app.NewGenerator = func(
		_ *workloads.Spec, _ *workloads.Env, _ protocols.Options, env protocols.LoadEnv, first, _ int,
	) load.Generator {
		seed1, seed2 := env.Stream("operations")
		return generator{generate, rand.New(rand.NewPCG(seed1, seed2+uint64(first)))}
	}
	return app
}

// generator generates the random operations of one client process.
type generator struct {
	generate func(*rand.Rand) []byte
	random   *rand.Rand
}

// Next implements load.Generator.
func (g generator) Next(int, protocols.Time) (class uint8, op []byte, ok bool) {
	if op = g.generate(g.random); len(op) > protocols.MaxOperation {
		panic(fmt.Errorf("the load generator returned an operation of %d bytes; the limit is %d",
			len(op), protocols.MaxOperation))
	}
	return 0, bytes.Clone(op), true
}

// Result implements load.Generator.
func (generator) Result(_ int, _ protocols.Time, _, result []byte) protocols.Outcome {
	switch string(result) {
	case panicResult, oversizedResult, LimitResult, BudgetResult:
		return protocols.Rejected
	}
	return protocols.Done
}

// Forget implements load.Forgetter.
func (generator) Forget(int) {}
