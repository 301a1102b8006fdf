// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/rbft"
)

// attack holds the options of the RBFT attack "worst-attack-2". With the zero value, the Byzantine replicas only
// withhold PROPAGATE and their votes in the backup instances.
type attack struct {
	proposalRate                        int // requests per second
	stallTime, serveTime, floodInterval time.Duration
	propagate                           bool
}

func (a *attack) String() string {
	text := "propose: 1000000000"
	if a.proposalRate > 0 {
		text = fmt.Sprintf("propose: %d", a.proposalRate)
	}
	if a.propagate {
		text += ", propagate: true"
	}
	if a.stallTime > 0 {
		text += fmt.Sprintf(", stall: %dms, serve: %dms", a.stallTime.Milliseconds(), a.serveTime.Milliseconds())
	}
	if a.floodInterval == 0 {
		return text + ", every: 1h"
	}
	return text + fmt.Sprintf(", every: %dms", a.floodInterval.Milliseconds())
}

// trial holds the seed of a run, and the run's length as a multiple of benchmark.window.
type trial struct{ seed, windowCount int }

// The search uses short probe runs. It then repeats an attack with another seed and a longer window, in case the attack
// escaped detection only by luck or for lack of time.
var probeTrial, confirmationTrial = trial{1, 1}, trial{2, 2}

type measurement struct {
	// detected is set if a correct replica made an instance change. The other fields are then zero.
	detected              bool
	goodput               float64
	lambda, monitorPeriod time.Duration
}

// scenarioText returns the scenario of a run; a is nil for a fault-free run.
func (b *benchmark) scenarioText(a *attack, t trial) string {
	text := fmt.Sprintf("{protocol: rbft, %s, seed: %d, window: {warmup: %dms, measure: %dms, cooldown: 0s}, "+
		"checks: {linearizability: false}", b.scenario, t.seed, b.warmup.Milliseconds(), b.window.Milliseconds()*int64(t.windowCount))
	if a != nil {
		text += fmt.Sprintf(", adversaries: [{nodes: %s, attack: worst-attack-2, options: {%s}}]", b.byzantineReplicas, a)
	}
	return text + "}"
}

// simulate runs the benchmark until it ends or the attack is detected, and logs the outcome.
func (b *benchmark) simulate(a *attack, t trial) (measurement, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	catalog := catalogWithChangeObserver(cancel)
	s, err := scenario.Parse(b.name, []byte(b.scenarioText(a, t)))
	if err != nil {
		return measurement{}, err
	}
	if err := s.Resolve(catalog); err != nil {
		return measurement{}, err
	}
	out, err := run.Sim(ctx, catalog, s, run.Options{})
	if err != nil && !errors.Is(err, context.Canceled) {
		return measurement{}, err
	}
	if ctx.Err() != nil {
		fmt.Fprintf(os.Stderr, "  seed %d, %v: detected\n", t.seed, a)
		return measurement{detected: true}, nil
	}
	if state, reason := out.Result.Judge(); state == result.Violated {
		return measurement{}, fmt.Errorf("%s: %s", reason, b.scenarioText(a, t))
	}
	o := s.Options.Resolved
	m := measurement{goodput: out.Result.GoodputTPS.Float(), lambda: o.Duration("lambda"), monitorPeriod: o.Duration("period")}
	if a != nil {
		fmt.Fprintf(os.Stderr, "  seed %d, %v: %.0f/s\n", t.seed, a, m.goodput)
	}
	return m, nil
}

func catalogWithChangeObserver(onChange func()) *scenario.Catalog {
	catalog, entry := run.Catalog(), rbft.Protocol()
	own := entry.Observers
	entry.Observers = func(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
		return append(own(c, correct), &instanceChangeObserver{correct, onChange})
	}
	catalog.Registry = protocols.NewRegistry(entry)
	return catalog
}

// instanceChangeObserver calls onChange when a correct replica makes an instance change.
type instanceChangeObserver struct {
	isCorrect func(protocols.NodeID) bool
	onChange  func()
}

// Observe implements protocols.Observer.
func (o *instanceChangeObserver) Observe(_ protocols.Time, id protocols.NodeID, ev *protocols.Event) {
	if ev.Note == rbft.NoteChange && o.isCorrect(id) {
		o.onChange()
	}
}

// Finish implements protocols.Observer.
func (*instanceChangeObserver) Finish(protocols.Time) []protocols.Violation { return nil }
