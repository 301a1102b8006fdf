// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// Upgrade performs a rolling restart of the local replicas on the installed binary. It then raises the cluster version
// to the newest version that all members support.
func Upgrade(ctx context.Context, w IO, o MemberOptions) error {
	c, catalog, unlock, err := openToChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	if len(o.Set) > 0 {
		return changeProtocolOptions(ctx, w, c, &o)
	}
	if o.Rules != 0 {
		if err := c.MayRaise(o.Rules); err != nil {
			return err
		}
		if err := c.MayChange(); err != nil {
			return err
		}
	}
	if o.Rules != 0 && o.Rules < c.Rules() {
		fmt.Fprintf(w.Err, "warning: the ledger keeps version %d of the rules and cannot be downgraded to %d; "+
			"a new ledger can begin with them: edgebft portal genesis new DIR --rules %[2]d\n", c.Rules(), o.Rules)
		o.Rules = c.Rules()
	}
	o.SSH.Look = o.DryRun
	if err := w.deployIfSSH(ctx, o.Dir, o.SSH); err != nil {
		return err
	}
	if o.DryRun {
		steps := fmt.Sprintf("restart the replicas on the installed binary, set the cluster version to %d (now %d)", epoch.MaxVersion(), c.Record().Version)
		if len(followerdir.Relays(c.Cluster)) > 0 {
			steps += ", restart the local relays"
		}
		if o.Rules != 0 {
			steps += fmt.Sprintf(", set the ledger rules to %d (now %d)", o.Rules, c.Rules())
		}
		if c.MissingCertificates() != nil {
			steps += ", enable certified blocks"
		}
		if missingSwitchingSetting(c) != nil {
			steps += ", enable adaptive switching"
		}
		if cluster.MissingForwarder(c.Cluster, catalog) != nil {
			steps += ", enable the forwarder of CONFIRM messages"
		}
		return w.printDryRun("%s", steps)
	}
	daemon, err := deploy.DaemonOf(catalog)
	if err != nil {
		return err
	}
	waiting, err := c.Waiting()
	if err != nil {
		return err
	}
	// Skip the restarts if an earlier run performed them and then paused for approvals.
	if waiting == nil || !waiting.Upgrades() {
		if err := restartLocalReplicas(ctx, w, c, daemon, o.Wait); err != nil {
			return err
		}
		if err := restartLocalRelaysAndPortals(ctx, w, c, daemon, o.Wait); err != nil {
			return err
		}
	}
	r, raises := c.Record(), o.Rules != 0 && o.Rules > c.Rules()
	certificates, switching := c.MissingCertificates(), missingSwitchingSetting(c)
	forwarder := cluster.MissingForwarder(c.Cluster, catalog)
	settings := slices.Concat(certificates, switching, forwarder)
	if r.Version >= epoch.MaxVersion() && !raises && len(settings) == 0 {
		fmt.Fprintf(w.textWriter(), "%s is at version %d, the newest that this release supports\n", o.Dir, r.Version)
		if o.Rules != 0 {
			fmt.Fprintf(w.textWriter(), "the ledger already uses version %d of the rules\n", c.Rules())
		}
		return w.printUpgradeResult(c, false)
	}
	if why := c.MayChange(); why != nil {
		fmt.Fprintf(w.textWriter(), "%s stays at version %d: %v\n", o.Dir, r.Version, why)
		return w.printUpgradeResult(c, false)
	}
	plan, _, err := c.Step(nil, nil, int(r.F))
	if err != nil {
		return err
	}
	plan.Version, plan.Settings = epoch.MaxVersion(), settings
	before := 0
	if raises {
		if err := checkRulesSupported(ctx, c, o.Rules); err != nil {
			return err
		}
		before = c.Rules()
		plan.Settings = append(plan.Settings, epoch.Setting{Name: epoch.AppSetting(node.RulesSetting), Value: int64(o.Rules)})
	}
	if err := c.Change(ctx, plan, slog.New(slog.DiscardHandler), nil); err != nil {
		return err
	}
	fmt.Fprintf(w.textWriter(), "%s is at version %d\n", o.Dir, c.Record().Version)
	if certificates != nil {
		fmt.Fprintln(w.textWriter(), "the validators now certify blocks, so portals can provide proofs")
	}
	if switching != nil {
		fmt.Fprintln(w.textWriter(), "the replicas now stay in the Backup while one of them is down (switching: adaptive)")
	}
	if forwarder != nil {
		fmt.Fprintf(w.textWriter(), "CONFIRM messages now go through a forwarder (forwarder_from: %d)\n", forwarder[0].Value)
	}
	if raises {
		fmt.Fprintf(w.textWriter(), "the ledger uses version %d of the rules\n", c.Rules())
		if c.Genesis() != nil && uint64(before) < market.Tier.Since() && uint64(c.Rules()) >= market.Tier.Since() {
			fmt.Fprintln(w.textWriter(), "to open the tier 2 markets, the administrators must set an activation height: edgebft portal param tier 2 --help")
		}
	}
	return w.printUpgradeResult(c, true)
}

// changeProtocolOptions changes protocol options in one reconfiguration.
func changeProtocolOptions(ctx context.Context, w IO, c *deploy.Cluster, o *MemberOptions) error {
	if o.Rules != 0 || usesSSH(&o.SSH) {
		return exit.Errorf(exit.Usage, "--set changes only options, and needs no SSH; use a separate command for --rules, "+
			"--user or --ssh-config")
	}
	settings, err := cluster.OptionSettings(c.Cluster, o.Set)
	if err = cmp.Or(c.MayChange(), err); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	options := strings.Join(o.Set, " and ")
	if len(settings) == 0 {
		fmt.Fprintf(w.textWriter(), "%s already runs with %s\n", o.Dir, options)
		return w.printUpgradeResult(c, false)
	}
	// Set Force to skip the guard's quorum check, because the error of that check suggests --force, a flag that "upgrade"
	// does not have. The quorum is checked below instead.
	guard, err := newToleranceGuard(ctx, c, &MemberOptions{Force: true})
	if err != nil {
		return err
	}
	if guard.healthBefore.spareFaults() < 0 {
		return exit.Errorf(exit.Infrastructure, "cannot reconfigure: %s; see edgebft cluster status %s", guard.healthBefore, o.Dir)
	}
	for _, s := range settings {
		if s.Name == scenario.BlockOption && len(followerdir.Relays(c.Cluster)) > 0 {
			explainBlockLengthCost(w, c, cluster.BlockLength(c.Cluster), int(s.Value))
		}
		if s.Name == scenario.BlockOption && c.Genesis() != nil {
			warnOfLongMarketplaceBlocks(w, o.Dir, int(s.Value))
		}
		if warning := cluster.StoreBudgetWarning(s); warning != "" {
			fmt.Fprintln(w.Err, "warning:", warning)
		}
	}
	if o.DryRun {
		return w.printDryRun("set %s", options)
	}
	plan, _, err := c.Step(nil, nil, int(c.Record().F))
	if err != nil {
		return err
	}
	plan.Settings = settings
	guard.chooseLeader(plan)
	if err := w.reconfigure(ctx, c, plan); err != nil {
		return err
	}
	fmt.Fprintf(w.textWriter(), "%s runs with %s\n", o.Dir, options)
	return w.printUpgradeResult(c, true)
}

// checkRulesSupported returns an error unless every member reports that it implements the given version of a custom
// application's rules. A marketplace's rules follow from the cluster version, which the members confirm through
// consensus.
func checkRulesSupported(ctx context.Context, c *deploy.Cluster, rules int) error {
	if c.Genesis() != nil {
		return nil
	}
	list, err := c.Status(ctx)
	for _, st := range list {
		if slices.Contains(c.Present(), st.Replica) && st.Said.MaxRules < rules {
			return exit.Errorf(exit.Usage, "replica %d has not confirmed that it implements version %d of the rules: %s; "+
				"install this program with cluster deploy, and repeat the upgrade",
				st.Replica, rules, cmp.Or(st.Reason, "it runs an older program"))
		}
	}
	return err
}

// missingSwitchingSetting returns the setting that enables the default switching rule. It is for clusters that were
// created by an older release and run a composition of the Abstract framework. The function returns nil if the scenario
// or the membership record has chosen a rule.
func missingSwitchingSetting(c *deploy.Cluster) []epoch.Setting {
	const name = "switching"
	s := c.Resolved()
	_, inScenario := s.Options.Set[name]
	_, inRecord := c.Record().Setting(name)
	for _, o := range s.Entry().Options {
		if o.Name == name && o.Legacy != "" && !inScenario && !inRecord {
			return []epoch.Setting{{Name: name, Value: o.Default}}
		}
	}
	return nil
}

// printUpgradeResult prints the JSON result of Upgrade.
func (w IO) printUpgradeResult(c *deploy.Cluster, changed bool) error {
	out := map[string]any{"version": c.Record().Version, "changed": changed}
	if c.Genesis() != nil || cluster.MaxApplicationRules(c.Cluster) > 0 {
		out["rules"] = c.Rules()
	}
	return w.printJSONSummary(out)
}

// restartLocalReplicas performs a rolling restart of the replicas on this machine.
func restartLocalReplicas(ctx context.Context, w IO, c *deploy.Cluster, daemon string, bound time.Duration) error {
	status, err := c.Status(ctx)
	if err = cmp.Or(err, checkReplicasRunFromThisDir(ctx, c, status)); err != nil {
		return err
	}
	if err := c.CheckEdge(status); err != nil {
		return err
	}
	for _, st := range status { // start stopped replicas before restarting any other replica
		if st.State == "down" && !c.Elsewhere(st.Replica) && slices.Contains(c.Present(), st.Replica) {
			fmt.Fprintf(w.Err, "starting replica %d, which is down\n", st.Replica)
			if _, err := c.Start(st.Replica, daemon); err != nil {
				return err
			}
		}
	}
	lead := int(c.Record().Members[0].ID)
	list := slices.DeleteFunc(c.Present(), func(id int) bool { return id == lead })
	for _, id := range append(list, lead) {
		if c.Elsewhere(id) {
			continue // edgebft cluster deploy restarts remote replicas
		}
		// Hand over the leadership first. Otherwise clients would wait until the other replicas suspect the leader.
		if id == lead && len(list) > 0 && c.MayChange() == nil {
			plan, _, err := c.Step(nil, nil, int(c.Record().F))
			if err != nil {
				return err
			}
			plan.Lead = protocols.NodeID(list[0])
			if c.Approved(plan) { // skip the handover if it needs further approvals
				if err := c.Change(ctx, plan, slog.New(slog.DiscardHandler), nil); err != nil {
					return err
				}
			}
		}
		wait, cancel := context.WithTimeout(ctx, bound)
		err := c.Again(wait, id, daemon)
		cancel()
		if err != nil {
			return fmt.Errorf("%w; the remaining replicas are unchanged; resume with edgebft cluster upgrade %s", err, c.Dir)
		}
		if !w.Quiet {
			fmt.Fprintf(w.Err, "replica %d runs the installed binary\n", id)
		}
	}
	return nil
}

// restartLocalRelaysAndPortals performs a rolling restart of the relays and the scenario's portals on this machine.
// Both execute the ledger's transactions, so they need the new binary before the ledger's rules change.
func restartLocalRelaysAndPortals(ctx context.Context, w IO, c *deploy.Cluster, daemon string, bound time.Duration) error {
	for _, f := range followerdir.Relays(c.Cluster) {
		wait, cancel := context.WithTimeout(ctx, bound)
		restarted, err := c.RestartRelay(wait, f.Name, daemon)
		cancel()
		if err != nil {
			return fmt.Errorf("%w; start it with edgebft cluster up %s, and repeat the upgrade", err, c.Dir)
		}
		if restarted && !w.Quiet {
			fmt.Fprintf(w.Err, "%s runs the installed binary\n", f.Name)
		}
	}
	return restartPortals(ctx, c, daemon)
}
