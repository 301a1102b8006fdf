// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/workloads/market"
)

// rulesFlag is a version of the ledger rules, or 0 if the flag is omitted.
type rulesFlag uint8

func (r *rulesFlag) Type() string   { return "version" }
func (r *rulesFlag) String() string { return strconv.Itoa(int(*r)) }

func (r *rulesFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > int(market.MaxRules()) {
		return fmt.Errorf("this release supports ledger rules 1 to %d", market.MaxRules())
	}
	*r = rulesFlag(n)
	return nil
}

// demoUpgradeRules upgrades a demo's running cluster to the given version of the ledger rules. It approves the upgrade
// with the demo's keys. It runs before the portal advances the ledger's clock, so the new rules already apply when the
// ledger accounts for the time during which the demo was stopped.
func demoUpgradeRules(ctx context.Context, w lab.IO, catalog *scenario.Catalog, dir string, rules int) error {
	c, err := deploy.Open(filepath.Join(dir, "cluster"), catalog)
	if err != nil {
		return err
	}
	switch {
	case rules == 0, rules == c.Rules():
		return nil
	case rules < c.Rules():
		return usageError{fmt.Errorf("the demo in %s uses version %d of the rules and cannot be downgraded to %d; "+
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
