// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// FollowerOptions are the arguments and flags of edgebft cluster follower add and remove.
type FollowerOptions struct {
	Dir string
	// Names are relay-N or leaf-NAME.
	Names []string
	deploy.RelayOptions
	// Count, if positive, is the number of leaves to create from one name. They get the suffixes -0, -1 and so on.
	Count int
	// Hosts has an SSH destination for each follower. A relay's default is the host of its address.
	Hosts []string
	// If SSH names a user or a configuration, the new followers are installed on their machines.
	SSH remote.Options
	// If Force is set, the change is attempted even if no quorum answers, or if a relay's machine cannot reach the
	// relay's address. DryRun only checks and prints the change.
	Force, DryRun bool
	// KeepBlocks keeps certified blocks enabled when the last relay is removed.
	KeepBlocks bool
}

const (
	maxNewLeaves      = 10_000
	relayStartTimeout = time.Minute
)

func isRelay(name string) bool { return strings.HasPrefix(name, followerdir.RelayPrefix) }

// resolve checks the options of FollowerAdd and applies Count.
func (o *FollowerOptions) resolve() error {
	for i, name := range o.Names {
		switch err := followerdir.CheckLeafName(name); {
		case err != nil && !isRelay(name):
			return err
		case isRelay(name) != isRelay(o.Names[0]):
			return exit.Errorf(exit.Usage, "add relays and leaves in separate commands, the relays first")
		case slices.Contains(o.Names[:i], name):
			return exit.Errorf(exit.Usage, "%s is named twice", name)
		}
	}
	switch {
	case len(o.Names) == 0:
		return exit.Errorf(exit.Usage, "name the followers: relay-N or leaf-NAME")
	case o.Count < 0 || o.Count > maxNewLeaves:
		return exit.Errorf(exit.Usage, "--count is %d; the allowed range is 1 to %d", o.Count, maxNewLeaves)
	case o.Count > 0 && (len(o.Names) > 1 || isRelay(o.Names[0])):
		return exit.Errorf(exit.Usage, "--count takes one leaf name; name relays individually: relay-0 relay-1")
	case !isRelay(o.Names[0]) && (len(o.Addresses) > 0 || o.Round != 0 || o.AdaptiveRound || o.Readmit || o.Block != 0):
		return exit.Errorf(exit.Usage, "--address, --block, --round, --adaptive-round and --readmit apply only to "+
			"relays; to install a leaf over SSH, use --hosts")
	case o.Count > 0:
		stem := o.Names[0]
		o.Names = make([]string, o.Count)
		for i := range o.Names {
			o.Names[i] = fmt.Sprintf("%s-%d", stem, i)
		}
		return cmp.Or(followerdir.CheckLeafName(o.Names[o.Count-1]), o.checkHosts())
	}
	return o.checkHosts()
}

func (o *FollowerOptions) checkHosts() error {
	if len(o.Hosts) > 0 && len(o.Hosts) != len(o.Names) {
		return exit.Errorf(exit.Usage, "%d hosts for %d followers; give one for each, in order", len(o.Hosts), len(o.Names))
	}
	for _, host := range o.Hosts {
		if host == "" || host[0] == '-' || strings.ContainsAny(host, " \t\r\n") {
			return exit.Errorf(exit.Usage, "%q is not a valid SSH destination; use a host name, an address or user@host", host)
		}
	}
	return nil
}

// FollowerAdd enrols relays, or writes the files that leaf followers need in order to join.
func FollowerAdd(ctx context.Context, w IO, o FollowerOptions) error {
	if err := o.resolve(); err != nil {
		return err
	}
	c, _, unlock, err := openToChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	placed, err := checkNewFollowers(ctx, w, c, &o)
	if err != nil {
		return err
	}
	add := addLeaves
	if isRelay(o.Names[0]) {
		add = addRelays
	}
	if err := add(ctx, w, c, &o); err != nil || o.DryRun {
		return err
	}
	for _, name := range placed {
		if err := followerdir.SetPending(c.Cluster, name, true); err != nil {
			return err
		}
	}
	for i, host := range o.Hosts {
		if err := followerdir.SetHost(c.Cluster, o.Names[i], host); err != nil {
			return err
		}
	}
	if usesSSH(&o.SSH) {
		o.SSH.Wait = cmp.Or(o.SSH.Wait, deployTimeout)
		if _, err := remote.DeployFollowers(ctx, c.Cluster, w.completeSSHOptions(o.SSH), o.Names...); err != nil {
			return fmt.Errorf("the followers are added, but not installed: %w", err)
		}
	} else if len(o.Hosts) > 0 || isRelay(o.Names[0]) && slices.ContainsFunc(c.Present(), c.Elsewhere) {
		fmt.Fprintf(w.Err, "to install the followers: edgebft cluster deploy %s --user NAME\n", o.Dir)
	}
	return printFollowers(ctx, w, c, o.Names, nil)
}

// checkNewFollowers runs all checks of FollowerAdd, and returns the followers that get a new machine.
func checkNewFollowers(ctx context.Context, w IO, c *deploy.Cluster, o *FollowerOptions) (placed []string, err error) {
	var plan *epoch.Plan
	switch err = checkFollowerHosts(c, o); {
	case err != nil:
	case isRelay(o.Names[0]):
		if plan, err = c.PlanRelays(o.Names, o.RelayOptions, true, time.Now()); plan != nil {
			_, err = newToleranceGuard(ctx, c, &MemberOptions{Force: o.Force})
		}
	case len(followerdir.Relays(c.Cluster)) == 0:
		err = exit.Errorf(exit.Usage, "a leaf needs a relay; add one first: edgebft cluster follower add %s relay-0", o.Dir)
	default:
		err = c.AddLeaves(nil, time.Now()) // checks the CA's key and the cluster's files
	}
	if err != nil {
		return nil, err
	}
	return checkFollowerMachines(ctx, w, c, o, plan)
}

func addLeaves(_ context.Context, w IO, c *deploy.Cluster, o *FollowerOptions) error {
	if o.DryRun {
		return w.printDryRun("write the files of %s", summarizeNames(o.Names))
	}
	before, err := followerdir.Leaves(c.Cluster)
	if err == nil {
		err = c.AddLeaves(o.Names, time.Now())
	}
	if err != nil {
		return err
	}
	var kept []string
	for _, f := range before {
		if f.Valid() && slices.Contains(o.Names, f.Name) {
			kept = append(kept, f.Name)
		}
	}
	if len(kept) > 0 {
		fmt.Fprintf(w.Err, "%s already existed; the files are updated and keep their keys\n", summarizeNames(kept))
	}
	if fresh, _ := c.NeverRan(); fresh && c.Genesis() == nil && slices.ContainsFunc(c.Present(), c.Elsewhere) {
		fmt.Fprintln(w.Err, "warning: the first deployment changes the replicas' keys; copy the leaf files only after it")
	}
	if len(o.Hosts) == 0 && !w.Quiet {
		program := node.DaemonName
		if w.catalog().Program != "" { // the stock daemon lacks this program's applications and protocols
			program = filepath.Base(os.Args[0])
		}
		fmt.Fprintf(w.Err, "a leaf file contains a private key; copy it to one machine and run there: %s --join %s\n",
			program, o.Names[0]+followerdir.LeafExt)
		fmt.Fprintln(w.Err, "to read from the leaf or run a portal on it, add --listen 127.0.0.1:7101")
	}
	return nil
}

// summarizeNames shortens a long list of names.
func summarizeNames(names []string) string {
	const shown = 5
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// multiOpBlocksVersion is the cluster version from which replicas can enable blocks of more than one operation.
const multiOpBlocksVersion = 5

// minVersionForBlockLength returns the version that a cluster must have before it can adopt the given block length, or
// 0 if any version suffices.
func minVersionForBlockLength(c *deploy.Cluster, length int) uint32 {
	switch {
	case length == cluster.BlockLength(c.Cluster):
		return 0
	case c.CertifiesBlocks(c.Record()):
		return cluster.OptionsVersion
	case length > 1:
		return multiOpBlocksVersion
	}
	return 0
}

func addRelays(ctx context.Context, w IO, c *deploy.Cluster, o *FollowerOptions) error {
	current := cluster.BlockLength(c.Cluster)
	if cluster.BlockLengthIsOpen(c.Cluster) {
		o.Block = cmp.Or(o.Block, enrol.DefaultBlock)
	}
	plan, err := c.PlanRelays(o.Names, o.RelayOptions, true, time.Now())
	if err != nil {
		return err
	}
	block := cmp.Or(o.Block, current)
	explainBlockLengthCost(w, c, current, block)
	version := minVersionForBlockLength(c, block)
	if o.DryRun {
		if plan != nil {
			plan.Version = max(plan.Version, version, c.Record().Version)
		}
		return changeFollowers(ctx, w, c, o, plan, "enrol")
	}
	// First raise the cluster version in a separate reconfiguration. This ensures that no replica still runs an older
	// release when the block length changes.
	if c.Record().Version < version {
		if current > 0 {
			fmt.Fprintf(w.Err, "another block length needs cluster version %d; --block %d keeps the length\n", version, current)
		}
		plan.Version, plan.Settings = version, nil
		if err := submitFollowerPlan(ctx, w, c, o, plan); err != nil {
			return err
		}
	}
	if plan, err = c.PlanRelays(o.Names, o.RelayOptions, false, time.Now()); err != nil {
		return err
	}
	return changeFollowers(ctx, w, c, o, plan, "enrol")
}

// runsCustomStateMachine reports whether a cluster runs a custom application with the simple three-method state machine
// interface. It tests for the method AnswersQueries, which only the adapter for that interface has.
func runsCustomStateMachine(c *deploy.Cluster) bool {
	if c.Resolved().Spec().Own == nil {
		return false
	}
	system, err := node.NewSystem(c.Cluster, c.Resolved())
	if err != nil {
		return false
	}
	_, ok := wrapper.Innermost(system.Load.NewApplication()).(interface{ AnswersQueries() bool })
	return ok
}

// explainBlockLengthCost prints the drawbacks of the new block length. The parameter "before" is the previous length,
// or 0 if blocks were disabled.
func explainBlockLengthCost(w IO, c *deploy.Cluster, before, block int) {
	if before != block {
		fmt.Fprintf(w.Err, "relays need certified blocks: every replica will compute and sign a state root for each block "+
			"of length %d\n", block)
		if runsCustomStateMachine(c) {
			fmt.Fprintln(w.Err, "warning: for a three-method application, each root is a snapshot of the whole state")
		}
		if before == 0 && followerdir.OptionalBlocks(c.Cluster) {
			fmt.Fprintln(w.Err, "a larger --block lowers this cost; removing the last relay disables blocks again")
		}
	}
	remedy := fmt.Sprintf("to avoid that: edgebft cluster upgrade %s --set options.block=1", c.Dir)
	if block > padding.MaxBlock {
		fmt.Fprintf(w.Err, "warning: a block has %d operations, so the latest %d can be invisible to followers; %s\n",
			block, block-1, remedy)
	} else if block > 1 {
		fmt.Fprintf(w.Err, "warning: a block has %d operations, so under light load a relay orders up to %d no-ops every "+
			"few seconds; %s\n", block, block-1, remedy)
	}
}

// FollowerRemove revokes followers (relays and leaves) through a reconfiguration.
func FollowerRemove(ctx context.Context, w IO, o FollowerOptions) error {
	c, _, unlock, err := openToChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	change, err := followerdir.Revocation(c.Cluster, o.Names)
	if err = cmp.Or(c.MayChange(), err); err != nil {
		return err
	}
	all, err := followerdir.All(c.Cluster)
	if err != nil {
		return err
	}
	named := func(f followerdir.Follower) bool {
		return slices.Contains(o.Names, f.Name) || slices.Contains(change.RevokeLeaves, f.ID)
	}
	// Find the first follower that is not being removed. The list begins with the relays, so finding a leaf means that no
	// relay would remain.
	first := slices.IndexFunc(all, func(f followerdir.Follower) bool { return f.Valid() && !named(f) })
	if len(change.RevokeRelays) > 0 && first >= 0 && all[first].Relay == nil && !o.Force {
		return exit.Errorf(exit.Usage, "no relay would remain for the leaves; add another relay first, or add --force")
	}
	plan, _, err := c.Step(nil, nil, int(c.Record().F))
	if err != nil {
		return err
	}
	plan.Version = max(epoch.Cofactored, c.Record().Version)
	if noRelayStays := first < 0 || all[first].Relay == nil; noRelayStays && len(change.RevokeRelays) > 0 && !o.KeepBlocks {
		if plan.Settings = followerdir.DisableBlocks(c.Cluster); plan.Settings != nil && !o.DryRun {
			fmt.Fprintln(w.Err, "disabling certified blocks, because no relay remains; "+
				"if the replicas run an earlier release, they refuse this, and you need --keep-blocks")
		}
	}
	if change.Plan(plan, c.Record()); len(plan.Settings) == 0 {
		plan = nil
	} else if _, err := newToleranceGuard(ctx, c, &MemberOptions{Force: o.Force}); err != nil {
		return err
	}
	for _, id := range change.RevokeLeaves {
		if !slices.ContainsFunc(all, func(f followerdir.Follower) bool { return f.ID == id }) {
			fmt.Fprintf(w.Err, "warning: %s was not issued from this directory; check the id in the relays' logs\n", enrol.Name(id))
		}
	}
	if err := changeFollowers(ctx, w, c, &o, plan, "revoke"); err != nil || o.DryRun {
		return err
	}
	for _, f := range all {
		if named(f) && f.Host != "" {
			fmt.Fprintf(w.Err, "to delete %s from its machine: edgebft cluster uninstall %s --followers-only --hosts %s\n",
				f.Name, o.Dir, f.Host)
			if err := followerdir.SetHost(c.Cluster, f.Name, ""); err != nil {
				return err
			}
		}
	}
	fmt.Fprintf(w.textWriter(), "revoked: %s\n", summarizeNames(o.Names))
	return w.printJSONSummary(map[string]any{"revoked": o.Names, "epoch": c.Record().Epoch})
}

// changeFollowers submits the reconfiguration plan, unless plan is nil, and then starts or stops the named local
// relays.
func changeFollowers(
	ctx context.Context, w IO, c *deploy.Cluster, o *FollowerOptions, plan *epoch.Plan, verb string,
) error {
	if o.DryRun {
		return w.printDryRun("%s", describeFollowerPlan(plan, verb+" "+summarizeNames(o.Names)))
	}
	if plan != nil {
		if err := submitFollowerPlan(ctx, w, c, o, plan); err != nil {
			return err
		}
	}
	daemon, err := deploy.DaemonOf(w.catalog())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, relayStartTimeout)
	defer cancel()
	return c.SyncRelays(ctx, o.Names, daemon)
}

func submitFollowerPlan(ctx context.Context, w IO, c *deploy.Cluster, o *FollowerOptions, plan *epoch.Plan) error {
	guard, err := newToleranceGuard(ctx, c, &MemberOptions{Force: o.Force})
	if err != nil {
		return err
	}
	if c.Record().Version < plan.Version {
		fmt.Fprintf(w.Err, "raising the cluster version to %d, which changes of followers need\n", plan.Version)
	}
	guard.chooseLeader(plan)
	return w.reconfigure(ctx, c, plan)
}

func describeFollowerPlan(plan *epoch.Plan, action string) string {
	if plan == nil {
		return "need no reconfiguration"
	}
	for _, s := range plan.Settings {
		if enrol.Describe(s) == "" {
			action += fmt.Sprintf(", set the option %s to %d", s.Name, s.Value)
		}
	}
	return fmt.Sprintf("%s, at cluster version %d", action, plan.Version)
}
