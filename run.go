// SPDX-License-Identifier: Apache-2.0

package edgebft

import (
	"context"
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/harness/binding"
)

// Outcome holds all records of a run. Result is the summary, Load has the request latencies (Window is their
// histogram, in nanoseconds) and per-second counts, and Timeline has each replica's state over time.
type Outcome = result.Outcome

// Result summarises a run: counts, throughput, latencies, costs and check results. Its Judge method combines the
// check results. "edgebft schema result" describes every field.
type Result = result.Result

// Run simulates a scenario given as YAML or JSON ("edgebft schema scenario" lists the keys). Each string in the
// variadic argument "set" overrides one key, as path=value. An error means that the scenario did not run; invariant
// violations are reported in the Result.
func Run(ctx context.Context, text string, set ...string) (*Outcome, error) {
	return Program{}.Run(ctx, text, set...)
}

// Run is like the package-level [Run], but the scenario can also use the extensions in p.
func (p Program) Run(ctx context.Context, text string, set ...string) (*Outcome, error) {
	own := p.extensions()
	if err := own.Check(); err != nil {
		return nil, err
	}
	s, err := scenario.Parse("scenario", []byte(text), set...)
	if err != nil {
		return nil, err
	}
	c := run.CatalogOf(own)
	if err := s.Resolve(c); err != nil {
		return nil, err
	}
	out, err := run.Sim(ctx, c, s, run.Options{})
	if err != nil {
		return nil, err
	}
	stats.Judge(out, stats.DefaultGates)
	return out, nil
}

// Check runs a protocol under the given number of random fault schedules, like "edgebft check". It returns an error
// that describes the first violation, if any.
func (p Program) Check(ctx context.Context, protocol string, seeds int) error {
	own := p.extensions()
	if err := own.Check(); err != nil {
		return err
	}
	c := run.CatalogOf(own)
	space, err := explore.NewSpace(c, protocol)
	if err != nil {
		return err
	}
	sum, err := (&explore.Campaign{Space: space, NewRunner: func() explore.Runner { return explore.NewSimulator(c) }, First: 1, Seeds: seeds}).Run(ctx)
	if err != nil || len(sum.Findings) == 0 {
		return err
	}
	f := &sum.Findings[0]
	return fmt.Errorf("%s; to reproduce it, run this program with: %s", f.Outcome.String(), strings.TrimPrefix(f.ReplayLine(), "edgebft "))
}

// CheckBinding tests that the MACs and signatures of a protocol cover every field of the statements that carry them. It
// records the given number of random fault schedules, changes each field in low and high bits, and replays statements
// with the values and paths of other statements. The error lists the fields that are not bound, and the protocol's own
// message types that could hold a proof but occurred in no schedule.
//
// The parameter reasons maps a name in that list, such as "main.Vote.Hint", to the reason why the finding is harmless.
// The map may be nil.
func (p Program) CheckBinding(ctx context.Context, protocol string, seeds int, reasons map[string]string) error {
	if seeds < 1 {
		return fmt.Errorf("the number of seeds is %d; it must be at least 1", seeds)
	}
	own := p.extensions()
	if err := own.Check(); err != nil {
		return err
	}
	return binding.CheckProtocol(ctx, run.CatalogOf(own), protocol, seeds, reasons)
}
