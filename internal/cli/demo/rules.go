// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
)

// upgradeRules upgrades a demo's running cluster to the given version of the ledger rules. It approves the upgrade
// with the demo's keys. It runs before the portal advances the ledger's clock, so the new rules already apply when the
// ledger accounts for the time during which the demo was stopped.
func upgradeRules(ctx context.Context, w lab.IO, catalog *scenario.Catalog, dir string, rules int) error {
	c, err := deploy.Open(filepath.Join(dir, "cluster"), catalog)
	if err != nil {
		return err
	}
	switch {
	case rules == 0, rules == c.Rules():
		return nil
	case rules < c.Rules():
		return command.UsageError{Err: fmt.Errorf("the demo in %s uses version %d of the rules and cannot be downgraded to %d; "+
			"omit --rules to resume it, or use another directory", dir, c.Rules(), rules)}
	}
	if !w.Quiet {
		fmt.Fprintf(w.Err, "Raising the ledger rules from version %d to %d.\n", c.Rules(), rules)
	}
	w.Quiet = true
	o := lab.MemberOptions{Dir: c.Dir, Rules: rules, Wait: time.Minute}
	unapproved := lab.Upgrade(ctx, w, o)
	proposal, err := c.Waiting()
	if unapproved == nil || err != nil || proposal == nil || !proposal.Upgrades() {
		return unapproved
	}
	keys, err := founders.ReadSeeds(filepath.Join(dir, "keys"))
	if err != nil {
		return err
	}
	for _, key := range keys {
		proposal.Sign(key) // ignores keys that are not an administrator's
	}
	if err := proposal.Write(c.Path(deploy.ProposalFile)); err != nil {
		return err
	}
	return lab.Upgrade(ctx, w, o)
}
