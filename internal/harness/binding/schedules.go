// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"context"
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// CheckProtocol runs a [Checker] on the fault schedules of one protocol, and returns the findings as an error. It
// reports a type that occurred in no run only if the type is declared outside edgebft. The tests of this package cover
// edgebft's own types.
func CheckProtocol(ctx context.Context, cat *scenario.Catalog, name string, seeds int,
	reasons map[string]string,
) error {
	space, err := explore.NewSpace(cat, name)
	if err != nil {
		return err
	}
	c := NewChecker(NewCoverage(reasons))
	if err := c.RecordSchedules(ctx, cat, space, seeds); err != nil {
		return err
	}
	findings, err := c.Check(ctx)
	if err != nil {
		return err
	}
	outside := func(importPath string) bool { return !strings.HasPrefix(importPath, "github.com/edgebft/edgebft/") }
	if findings = append(findings, c.coverage.Unseen(outside)...); len(findings) > 0 {
		return fmt.Errorf("%s: bind these fields, or give a reason for each:\n%s", name, strings.Join(findings, "\n"))
	}
	return nil
}

// RecordSchedules calls Record for the first fault schedules that "edgebft check" generates from a search space. It
// skips the long schedules that check throughput or timing.
func (c *Checker) RecordSchedules(ctx context.Context, cat *scenario.Catalog, space *explore.Space, seeds int) error {
	if e, _, err := cat.Select(space.Name()); err == nil {
		c.TrustLinks = e.FaultModel == protocols.Crash
	}
	simulator := explore.NewSimulator(cat)
	for seed := range int64(seeds) {
		s := space.Draw(seed + 1).Scenario
		if s.Checks.Throughput || s.Checks.Timely {
			continue
		}
		// Use the default cryptography and disable the restart check. Other settings would only slow the run down.
		s.Crypto, s.Checks.Restarts = scenario.Default().Crypto, false
		err := c.Record(func(configure func(*netsim.Config)) error {
			simulator.Configure(configure)
			if _, err := space.Run(simulator, s); err != nil {
				return err
			}
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return nil
}
